// Two nodes' snapshots actors in one thread, with stores and disks in memory.
// The test stands for the links and for the follower's raft and applier.

#include "actors/replication/applier/applier_state.hpp"
#include "actors/replication/snapshot/snapshots_actor.hpp"
#include "actors/runtime/caf_internals/spawn_closure.hpp"
#include "tests/support/memory_store.hpp"
#include "tests/support/simulated_disk.hpp"

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/scheduler/test_coordinator.hpp>

#include <catch2/catch.hpp>

namespace snapshots_actor_test {

using namespace queen;
using namespace queen::actors;

namespace {

constexpr raft::node_id leader = 1, follower = 2;

/// Reports the free bytes that the test sets.
struct sized_disk : persistence::simulated_disk {
  result<persistence::disk_space> space(const std::string&) override {
    return persistence::disk_space{100ull << 30, available};
  }

  uint64_t available = 1 << 30;
};

class two_nodes : private environment {
public:
  two_nodes() {
    config_.set("scheduler.policy", caf::atom("testing"));
    system_ = std::make_unique<caf::actor_system>(config_);
    scheduler_ =
      &dynamic_cast<caf::scheduler::test_coordinator&>(system_->scheduler());
    requester_ = spawn_closure(
      *system_,
      [this](snapshot_requester::pointer) -> snapshot_requester::behavior_type {
        return {[this](const snapshot_sent& m) { sent.push_back(m); }};
      });
    for (auto id : {leader, follower})
      start(nodes_[id], id);
  }

  ~two_nodes() override {
    for (auto& [id, n] : nodes_) {
      caf::anon_send_exit(n.link_here, caf::exit_reason::kill);
      caf::anon_send_exit(n.raft, caf::exit_reason::kill);
      caf::anon_send_exit(n.snapshots, caf::exit_reason::kill);
      n.link_here = nullptr;
      n.raft = nullptr;
      n.snapshots = nullptr;
    }
    caf::anon_send_exit(requester_, caf::exit_reason::kill);
    requester_ = nullptr;
    run();
  }

  /// A batch as the applier writes it: rows, and the index that they come with.
  void write(raft::node_id id, raft::index_t index, char value) {
    auto& store = *nodes_[id].store;
    auto batch = store.new_batch();
    for (int i = 0; i < 40; ++i)
      batch->put("row " + std::to_string(100 + i), std::string(90, value));
    REQUIRE(store.write(*batch));
    applier_state state{store};
    REQUIRE(state.load());
    state.skip(index, 3);
    REQUIRE(state.commit());
  }

  std::string row(raft::node_id id) {
    auto found = nodes_[id].store->get("row 120");
    return found.value_or("").substr(0, 1);
  }

  void send() {
    caf::anon_send(
      nodes_[leader].snapshots,
      send_snapshot{0, follower, nodes_[follower].link_here, 3, requester_});
  }

  void run() {
    while (scheduler_->has_job())
      scheduler_->run_once();
  }
  /// Until so many messages have arrived, in all.
  void run_to(size_t messages) {
    while (messages_ < messages && scheduler_->has_job())
      scheduler_->run_once();
    REQUIRE(messages_ == messages);
  }
  void leave_free(raft::node_id id, uint64_t bytes) {
    nodes_[id].disk.available = bytes;
  }
  void cut() { connected_ = false; }
  void reconnect() {
    connected_ = true;
    caf::anon_send(nodes_[leader].snapshots, snapshot_link_renewed{follower});
    caf::anon_send(nodes_[follower].snapshots, snapshot_link_renewed{leader});
  }
  /// The follower leaves the group and comes back: what was sent is lost.
  void link_anew() {
    cut();
    run();
    connected_ = true;
    caf::anon_send_exit(nodes_[follower].link_here, caf::exit_reason::kill);
    link(nodes_[follower], leader);
  }
  void pass(std::chrono::seconds time) { scheduler_->advance_time(time); }

  /// Files in the actor's directory.
  size_t left_over(raft::node_id id, const std::string& name) {
    return nodes_[id].disk.list("snapshots/" + name)->size();
  }

  std::vector<snapshot_sent> sent;
  std::vector<snapshot_arrived> arrived;
  std::string notices;

private:
  struct node {
    sized_disk disk;
    std::shared_ptr<persistence::memory_volume> volume =
      std::make_shared<persistence::memory_volume>(&disk);
    std::unique_ptr<persistence::store> store;
    snapshots_actor snapshots;
    snapshot_taker raft;
    peer_link_actor link_here;
  };

  void start(node& n, raft::node_id id) {
    auto open = [&n](const std::string& directory) {
      return persistence::open_memory_store(n.volume, directory);
    };
    n.store = std::move(*open("store"));
    snapshots_wiring wiring;
    wiring.env = this;
    wiring.disk = &n.disk;
    wiring.directory = "snapshots";
    wiring.open_store = open;
    wiring.pace = {500, 3};
    wiring.notice = [this](const std::string& what) { notices += what + "\n"; };
    n.snapshots = system_->spawn(snapshots, std::move(wiring));
    n.raft = spawn_closure(
      *system_,
      [this,
       &n](snapshot_taker::pointer self) -> snapshot_taker::behavior_type {
        return {[this, &n, self](const snapshot_arrived& m) {
          arrived.push_back(m);
          REQUIRE(n.store->replace_by(m.directory));
          self->send(m.listener, snapshot_released{m.group, m.index});
        }};
      });
    link(n, id == leader ? follower : leader);
    caf::anon_send(n.snapshots, start_snapshots{{{n.store.get(), n.raft}}});
  }

  void link(node& n, raft::node_id other) {
    n.link_here = spawn_closure(
      *system_,
      [this, &n,
       other](peer_link_actor::pointer self) -> peer_link_actor::behavior_type {
        return {[this, &n, other, self](const post& m) {
          if (!connected_)
            return;
          ++messages_;
          self->send(n.snapshots, snapshot_message{
                                    other, nodes_[other].link_here, m.message});
        }};
      });
  }

  int64_t wall_us() override { return 0; }
  int64_t steady_us() override { return 0; }
  uint64_t random() override { return ++last_random_; }
  bool has_threads() const override { return false; }

  caf::actor_system_config config_;
  std::unique_ptr<caf::actor_system> system_;
  caf::scheduler::test_coordinator* scheduler_ = nullptr;
  std::map<raft::node_id, node> nodes_;
  snapshot_requester requester_;
  uint64_t last_random_ = 0;
  size_t messages_ = 0;
  bool connected_ = true;
};

} // namespace

TEST_CASE("a node that fell behind gets the leader's store of one moment") {
  two_nodes both;
  both.write(leader, 100, 'a');
  both.write(follower, 7, 'x');
  both.send();
  both.run_to(4);
  both.write(leader, 200, 'b'); // both go on
  CHECK(both.row(follower) == "x");
  both.run();
  CHECK(both.row(follower) == "a");
  REQUIRE(both.arrived.size() == 1);
  CHECK(both.arrived[0].index == 100);
  CHECK(both.arrived[0].term == 3);
  REQUIRE(both.sent.size() == 1);
  CHECK(both.sent[0].to == follower);
  CHECK(both.sent[0].index == 100);
  CHECK(both.left_over(leader, "to-2-group-0") == 0);
  CHECK(both.left_over(follower, "group-0") == 0);
}

TEST_CASE("a snapshot goes on where a broken connection left it") {
  for (size_t messages = 1; messages < 14; ++messages) {
    two_nodes both;
    both.write(leader, 100, 'a');
    both.send();
    both.run_to(messages);
    both.cut();
    both.run();
    CHECK(both.sent.empty());
    both.reconnect();
    both.run();
    CHECK(both.row(follower) == "a");
    REQUIRE(both.sent.size() == 1);
    CHECK(both.sent[0].index == 100);
    CHECK(both.arrived.size() == 1);
  }
}

TEST_CASE("a node without room refuses, and the leader hears of it later") {
  two_nodes both;
  both.leave_free(follower, 1000);
  both.write(leader, 100, 'a');
  both.write(follower, 7, 'x');
  both.send();
  both.run();
  CHECK(both.sent.empty());
  both.pass(std::chrono::seconds{6});
  both.run();
  REQUIRE(both.sent.size() == 1);
  CHECK(both.sent[0].index == 0);
  CHECK(both.notices.find("not enough disk space for a snapshot") !=
        std::string::npos);
  CHECK(both.row(follower) == "x");
  CHECK(both.left_over(leader, "to-2-group-0") == 0);
  CHECK(both.left_over(follower, "group-0") == 0);
}

TEST_CASE("a snapshot needs headroom unless it shrinks the store") {
  const std::vector<snapshot_file> files{{"a", 6 << 20}, {"b", 4 << 20}};
  auto begin = [&](uint64_t available_mib, uint64_t store_mib) {
    sized_disk disk; // more than 99% full
    disk.available = available_mib << 20;
    return incoming_snapshot{disk, "snapshots/group-0"}.begin(files,
                                                              store_mib << 20);
  };
  CHECK(begin(42, 0));
  CHECK_FALSE(begin(41, 10));
  CHECK(begin(11, 11));
  const auto refused = begin(10, 500);
  REQUIRE_FALSE(refused);
  CHECK(refused.reason().code == errc::storage_full);
  CHECK_THAT(refused.reason().detail,
             Catch::Contains("10 MiB are free. Enlarge the disk"));
}

TEST_CASE("a snapshot is abandoned when its remainder no longer fits") {
  sized_disk disk;
  incoming_snapshot copy{disk, "snapshots/group-0"};
  REQUIRE(copy.begin({{"a", 1}, {"b", 1}, {"c", 1}}, 0));
  disk.available = incoming_snapshot::headroom_bytes + 2;
  CHECK(copy.write("a", 0, "x", true));
  disk.available = incoming_snapshot::headroom_bytes;
  CHECK_FALSE(copy.write("b", 0, "x", true));
}

TEST_CASE("a leader that asks again gets the copy that is on its way") {
  two_nodes both;
  both.write(leader, 100, 'a');
  both.send();
  both.run_to(5);
  both.write(leader, 200, 'b');
  both.send();
  both.run();
  CHECK(both.row(follower) == "a");
  REQUIRE(both.sent.size() == 1);
  CHECK(both.sent[0].index == 100);
}

TEST_CASE("a node that left its group and came back gets its copy at once") {
  two_nodes both;
  both.write(leader, 100, 'a');
  both.send();
  both.run_to(4);
  both.link_anew();
  both.send();
  both.run();
  REQUIRE(both.arrived.size() == 1);
  CHECK(both.row(follower) == "a");
}

TEST_CASE("a node that never comes back holds no copy for ever") {
  two_nodes both;
  both.write(leader, 100, 'a');
  both.send();
  both.run_to(3);
  both.cut();
  both.run();
  CHECK(both.left_over(leader, "to-2-group-0") == 1);
  CHECK(both.left_over(follower, "group-0") == 1);
  for (int i = 0; i < 4; ++i) {
    both.pass(std::chrono::minutes{6});
    both.run();
  }
  REQUIRE(both.sent.size() == 1);
  CHECK(both.sent[0].index == 0);
  CHECK(both.left_over(leader, "to-2-group-0") == 0);
  CHECK(both.left_over(follower, "group-0") == 0);
}

} // namespace snapshots_actor_test
