// What the core asks of the actor that runs it: first the time, then the
// message; first the disk, then the word.

#include "actors/replication/raft/raft_actor.hpp"
#include "actors/runtime/caf_internals/spawn_closure.hpp"
#include "actors/tenant_group/tenant_group_actor.hpp"

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/scheduler/test_coordinator.hpp>
#include <caf/send.hpp>

#include <catch2/catch.hpp>

namespace raft_actor_test {

using namespace queen;
using namespace queen::actors;
using queen::raft::node_id;

namespace {

constexpr int64_t tick_us = 100000;

struct still_time : environment {
  int64_t now = 1;
  int64_t wall_us() override { return now; }
  int64_t steady_us() override { return now; }
  uint64_t random() override { return 7; }
  bool has_threads() const override { return false; }
};

/// Node 1, by default of three, with a disk that is done when the test says so.
class one_of_three {
public:
  explicit one_of_three(const std::vector<node_id>& members = {1, 2, 3},
                        std::shared_ptr<format_agreement> formats = nullptr) {
    config_.set("scheduler.policy", caf::atom("testing"));
    system_ = std::make_unique<caf::actor_system>(config_);
    raft_wiring w;
    w.has_stored_members = true;
    raft::restored nothing;
    for (node_id id : members)
      nothing.members[id];
    w.core = std::make_shared<raft::core>(raft::options{}, nothing);
    w.log =
      spawn_closure(*system_, [this]() -> log_writer_actor::behavior_type {
        return {[this](write_records& w) { writing = std::move(w); },
                [](const release_log&) {},
                [](const write_now&) {},
                [](const fill_spare&) {},
                [](const check_space&) {},
                [](const retire_log_files&) {}};
      });
    auto link =
      spawn_closure(*system_, [this]() -> peer_link_actor::behavior_type {
        return {[this](const post& p) {
          sent.push_back(std::get<raft_message>(p.message.body).body);
        }};
      });
    auto apply =
      spawn_closure(*system_, [this]() -> applier_actor::behavior_type {
        return {[this](const committed& c) {
                  for (auto& e : c.entries) {
                    barriers += e.barrier && e.waiting ? 1 : 0;
                    CHECK((e.leader_epoch == 0 || e.leader_epoch > epoch));
                    epoch = std::max(epoch, e.leader_epoch);
                  }
                },
                [](const install_snapshot&) {},
                [](const apply_now&) {},
                [](const checkpoint_due&) {},
                [](const reclaim_due&) {},
                [](const store_drained&) {}};
      });
    w.formats = std::move(formats);
    w.status = status;
    status->level = serving_level;
    w.may_campaign = [this] { return may_campaign; };
    w.counters = counters;
    w.env = &time;
    w.links = std::make_shared<peer_links>(
      1, [link](node_id, const raft::member&) { return link; });
    links_ = w.links;
    w.tick_us = tick_us;
    raft_ = system_->spawn(raft_group, std::move(w));
    start_raft everybody;
    everybody.applier = apply;
    everybody.tenants = caf::actor_cast<leadership_listener>(spawn_closure(
      *system_, [this](caf::event_based_actor* self) -> caf::behavior {
        self->set_default_handler(caf::drop);
        return {[this](const following& f) { ended = f.epoch; }};
      }));
    tell(std::move(everybody));
  }
  ~one_of_three() {
    links_->close();
    caf::anon_send_exit(raft_, caf::exit_reason::kill);
    run();
  }

  template <class Message>
  void tell(Message m) {
    caf::anon_send(raft_, std::move(m));
    run();
  }
  template <class What>
  void hear(node_id from, What what) {
    tell(raft_received{{{from, 1, std::move(what)}, 0}});
  }
  /// A keep-alive reaches the node while the actor does not run.
  void record_keep_alive(node_id from) {
    links_->record_keep_alive(0, {time.now, {from, 1, raft::keep_alive{1}}});
  }
  void disk_is_done() {
    while (writing)
      tell(written{std::exchange(writing, std::nullopt)->token});
  }
  /// Delivers a tick only if the actor has scheduled one.
  void fire_timers() {
    time.now += tick_us;
    dynamic_cast<caf::scheduler::test_coordinator&>(system_->scheduler())
      .trigger_timeouts();
    run();
  }
  /// How many of such messages have left.
  template <class What>
  size_t said() const {
    size_t count = 0;
    for (auto& m : sent)
      count += std::holds_alternative<What>(m.body) ? 1 : 0;
    return count;
  }
  void lead() {
    time.now += 15 * tick_us;
    tell(raft_tick{});
    for (bool pre_vote : {true, false})
      hear(2, raft::vote_response{1, true, pre_vote});
    disk_is_done();
    hear(2, raft::append_response{1, true, 1, 0, 0, 25});
    disk_is_done(); // the first commit changes the log's origin
    REQUIRE(status->leader == 1);
  }
  /// Asks whether this node still leads, as every read does.
  void ask() { tell(read_barrier{1, std::make_shared<in_flight>()}); }

  still_time time;
  bool may_campaign = true;
  std::shared_ptr<group_status> status = std::make_shared<group_status>();
  std::shared_ptr<raft_counters> counters = std::make_shared<raft_counters>();
  std::optional<write_records> writing; // the last
  std::vector<raft::message> sent;
  size_t barriers = 0;           // reads that may be answered
  uint64_t epoch = 0, ended = 0; // leaderships that began, and the last to end

private:
  void run() {
    dynamic_cast<caf::scheduler::test_coordinator&>(system_->scheduler()).run();
  }

  caf::actor_system_config config_;
  std::unique_ptr<caf::actor_system> system_;
  std::shared_ptr<peer_links> links_;
  raft_actor raft_;
};

} // namespace

TEST_CASE("a vote leaves the node after the log has it") {
  one_of_three node;
  node.time.now += 10 * tick_us;
  node.hear(2, raft::vote_request{1, 0, 0, false, false});
  REQUIRE(node.writing);
  CHECK(node.said<raft::vote_response>() == 0);
  node.disk_is_done();
  CHECK(node.said<raft::vote_response>() == 1);
}

TEST_CASE("beside an older member, a node votes but does not campaign") {
  one_of_three node;
  node.time.now += 30 * tick_us;
  node.tell(raft_tick{});
  const auto requests = node.said<raft::vote_request>();
  REQUIRE(requests != 0);
  node.may_campaign = false;
  node.hear(2, raft::vote_response{1, true, true});
  node.hear(2, raft::append_request{1, 0, 0, 0, 0, 0, {}});
  node.hear(2, raft::timeout_now{1});
  node.time.now += 30 * tick_us;
  node.tell(raft_tick{});
  node.fire_timers();
  node.hear(3, raft::vote_request{2, 0, 0, false, false});
  node.disk_is_done();
  CHECK(node.said<raft::vote_request>() == requests);
  CHECK(node.said<raft::vote_response>() == 1);
}

TEST_CASE("a new leader's first commit index does not catch a node up") {
  one_of_three node;
  node.hear(2, raft::append_request{
                 1, 0, 0, 0, 0, 0, {{1, 1, raft::entry_kind::noop, nullptr}}});
  node.disk_is_done();
  node.tell(raft_tick{});
  CHECK(!node.status->caught_up);
}

TEST_CASE("what needs no write still waits for the writes before it") {
  one_of_three node;
  node.hear(2, raft::append_request{
                 1, 0, 0, 0, 0, 0, {{1, 1, raft::entry_kind::noop, nullptr}}});
  auto early = node.said<raft::append_response>(); // that somebody is here
  node.hear(2, raft::append_request{1, 1, 1, 0, 0, 0, {}});
  CHECK(node.said<raft::append_response>() == early);
  node.disk_is_done();
  CHECK(node.said<raft::append_response>() == early + 2);
}

TEST_CASE(
  "a leader that was stopped learns how long before it answers a read") {
  one_of_three node;
  node.lead();
  node.ask();
  CHECK(node.barriers == 1);
  node.time.now += 9 * tick_us;
  node.ask();
  CHECK(node.barriers == 1); // its lease is over
  node.time.now += 100 * tick_us;
  node.ask();
  CHECK(node.barriers == 1);
  node.tell(raft_tick{});
  CHECK(node.status->leader == 0);
}

TEST_CASE("keep-alives during long work keep a leader's term, but no lease") {
  const int every = GENERATE(1, 5, 15, 30);
  one_of_three node;
  node.lead();
  for (int tick = 1; tick <= 30; ++tick) {
    node.time.now += tick_us;
    if (tick % every == 0)
      node.record_keep_alive(2);
  }
  node.ask();
  node.tell(raft_tick{});
  CHECK(node.barriers == 0);
  CHECK((node.status->leader == 1) == (every < 10));
}

TEST_CASE("what was judged under another leadership is not proposed") {
  one_of_three node;
  node.lead();
  for (uint64_t epoch : {0, 2, 1}) {
    node.tell(propose{epoch, std::make_shared<domain::log_entry>(),
                      std::make_shared<in_flight>()});
    CHECK(node.writing.has_value() == (epoch == 1));
  }
}

TEST_CASE("with an entry that is refused goes all that was planned with it") {
  one_of_three node;
  node.lead();
  CHECK(node.epoch == 1);
  node.tell(leadership_transfer{});
  auto entry = [&](uint64_t epoch) {
    node.tell(propose{epoch, std::make_shared<domain::log_entry>(),
                      std::make_shared<in_flight>()});
  };
  entry(1);
  CHECK(node.ended == 1);
  // Nobody takes over, and the node begins again with nothing planned.
  node.time.now += 5 * tick_us;
  node.tell(raft_tick{});
  node.hear(2, raft::append_response{1, true, 1, 1, 1, 30});
  CHECK(node.epoch == 2);
  node.time.now += 6 * tick_us;
  node.tell(raft_tick{});
  entry(1);
  CHECK(!node.writing);
  entry(2);
  CHECK(node.writing);
}

TEST_CASE("a standalone leader serves again after it has rejected a proposal") {
  announcement announced;
  announced.reads = serving_level;
  one_of_three node{{1}, std::make_shared<format_agreement>(1, announced)};
  node.disk_is_done();
  node.fire_timers();
  REQUIRE(node.epoch == 1);

  const auto entry = std::make_shared<domain::log_entry>();
  entry->level = newest_level;
  node.tell(propose{1, entry, std::make_shared<in_flight>()});
  REQUIRE(node.ended == 1);
  node.fire_timers();

  CHECK(node.epoch == 2);
  CHECK(node.counters->quorum_at_us == raft_counters::always);
}

TEST_CASE("a leader that is re-elected within a tick starts its epoch once") {
  one_of_three node;
  node.lead();
  node.tell(leadership_transfer{});
  node.tell(propose{1, std::make_shared<domain::log_entry>(),
                    std::make_shared<in_flight>()});
  REQUIRE(node.ended == 1);
  // Node 2 takes over, and hands the leadership back at once.
  node.hear(2, raft::append_request{2, 1, 1, 1, 0, 0, {}});
  node.disk_is_done();
  node.hear(2, raft::timeout_now{2});
  node.disk_is_done();
  node.hear(2, raft::vote_response{3, true, false});
  node.disk_is_done();
  node.hear(2, raft::append_response{3, true, 2, 1, 0, 25});
  REQUIRE(node.epoch == 3);

  node.time.now += tick_us;
  node.tell(raft_tick{});
  node.hear(2, raft::append_response{3, true, 2, 2, 1, 26});

  CHECK(node.epoch == 3); // the fixture rejects a second announcement
}

TEST_CASE("a follower's commit index is as old as its leader's last append") {
  one_of_three node;
  const auto& sent_at_us = node.counters->commit_sent_at_us;
  CHECK(sent_at_us == raft_counters::never);
  const raft::append_request heartbeat{1, 0, 0, 0, 0, 0, {}};
  const raft_received message{{{2, 1, heartbeat}, 50 * tick_us}};
  const auto first_us = node.time.now;
  node.tell(message);
  CHECK(sent_at_us == first_us);
  node.time.now += tick_us;
  node.hear(2, raft::keep_alive{1});
  node.tell(raft_tick{});
  CHECK(sent_at_us == first_us);
  node.tell(message); // delayed by a tick
  CHECK(sent_at_us == first_us);
  node.tell(raft_received{{{2, 1, heartbeat}, 51 * tick_us}});
  CHECK(sent_at_us == node.time.now);
}

TEST_CASE(
  "a node has caught up when it has applied what its leader committed") {
  one_of_three node;
  raft::append_request first{1, 0, 0, 1, 0, 0, {}};
  node.hear(2, first);
  CHECK(node.status->leader_commit == 1);
  CHECK(!node.status->caught_up);
  first.entries = {{1, 1, raft::entry_kind::noop, nullptr}};
  node.hear(2, first);
  node.disk_is_done();
  CHECK(!node.status->caught_up);
  node.tell(applied_upto{1});
  node.tell(raft_tick{});
  CHECK(node.status->caught_up);
}

TEST_CASE("who hears no leader for long says that it does not know") {
  one_of_three node;
  node.lead();
  std::weak_ptr<const in_flight> waits;
  {
    auto waiting = std::make_shared<in_flight>();
    waits = waiting;
    node.tell(
      propose{1, std::make_shared<domain::log_entry>(), std::move(waiting)});
  }
  node.disk_is_done();
  auto pass = [&node](int ticks) {
    for (int i = 0; i < ticks; ++i) {
      node.time.now += tick_us;
      node.tell(raft_tick{});
    }
  };
  pass(12);
  CHECK(node.status->leader == 0);
  CHECK_FALSE(waits.expired());
  pass(20);
  CHECK(waits.expired());
}

TEST_CASE("an entry waits for one that may follow, until there is none") {
  one_of_three node;
  node.lead();
  auto entry = [&](bool more) {
    node.tell(propose{1, std::make_shared<domain::log_entry>(),
                      std::make_shared<in_flight>(), more});
  };
  entry(true);
  CHECK(!node.writing);
  node.tell(release_sync{});
  REQUIRE(node.writing);
  CHECK(node.writing->records.size() == 1);
  node.disk_is_done();
  entry(true);
  CHECK(!node.writing);
  entry(false);
  REQUIRE(node.writing);
  CHECK(node.writing->records.size() == 2);
  // There is time while the disk is busy.
  auto before = node.writing->token;
  entry(true);
  CHECK(node.writing->token > before);
}

} // namespace raft_actor_test
