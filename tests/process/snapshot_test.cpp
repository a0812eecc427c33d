// Three whole nodes in one process, on the machine's disk, with links that are
// function calls. One loses its disk and comes back when the others' logs no
// longer begin at the beginning: it must get the leader's store while clients
// go on writing.
//
// QUEEN_TEST_SNAPSHOT_MB=N for a store of about that size; the test prints how
// long the node took and what clients noticed.

#include "actors/node/node.hpp"
#include "net/daemon/system_environment.hpp"
#include "persistence/disk/posix_disk.hpp"
#include "persistence/store/rocks_store.hpp"

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/send.hpp>

#include <catch2/catch.hpp>
#include <fmt/format.h>
#include <xxhash.h>

#include <condition_variable>
#include <filesystem>
#include <shared_mutex>
#include <thread>

namespace snapshot_test {

using namespace queen;
using namespace std::chrono_literals;
using steady = std::chrono::steady_clock;

namespace {

constexpr size_t payload_bytes = 16 << 10;
constexpr size_t clients = 4;
// Only a leader holds its log, so a busy machine must not cause an election.
constexpr auto election = 3s;

class cluster {
public:
  cluster() {
    auto name =
      (std::filesystem::temp_directory_path() / "queen-snap-XXXXXX").string();
    REQUIRE(::mkdtemp(name.data()) != nullptr);
    directory_ = name;
  }
  ~cluster() {
    for (auto& [id, n] : nodes_)
      n->stop();
    {
      std::unique_lock lock{mutex_};
      nodes_.clear();
    }
    std::filesystem::remove_all(directory_);
  }

  void boot(raft::node_id id) {
    actors::node_settings settings;
    settings.directory = path(id);
    settings.checkpoint_bytes = 32 << 20;
    settings.log.segment_bytes = 16 << 20;
    settings.log.incarnation_seed = environment_.random() | 1;
    settings.disk_high_percent = 100;
    settings.self = id;
    settings.election_us = std::chrono::microseconds{election}.count();
    settings.members = {{1, {}}, {2, {}}, {3, {}}};
    actors::node_parts parts;
    parts.env = &environment_;
    parts.disk = &disk_;
    parts.open_store = [this](const std::string& directory) {
      return persistence::open_rocks_store(directory, shared_);
    };
    parts.fatal = [](const error& why) {
      fmt::print(stderr, "fatal: {}\n", why.detail);
      std::abort();
    };
    parts.notice = [id](const std::string& what) {
      fmt::print("node {}: {}\n", id, what);
    };
    parts.link_to = [this, id](raft::node_id to, const raft::member&) {
      return system_.spawn(link, this, id, to);
    };
    auto made = actors::node::boot(system_, settings, parts);
    if (!made)
      FAIL(made.reason().detail);
    std::unique_lock lock{mutex_};
    nodes_[id] = std::move(*made);
    for (auto& [other, n] : nodes_)
      if (other != id) {
        n->on_peer_connected(id);
        nodes_[id]->on_peer_connected(other);
        // A connection opens with an announcement. Only its level matters here.
        actors::announcement announced;
        announced.reads = newest_level;
        n->on_announcement(id, encode(announced));
        nodes_[id]->on_announcement(other, encode(announced));
      }
  }

  void stop(raft::node_id id) {
    node(id).stop();
    std::unique_lock lock{mutex_};
    nodes_.erase(id);
  }

  /// It is gone, and its disk with it.
  void lose(raft::node_id id) {
    stop(id);
    std::filesystem::remove_all(path(id));
  }

  std::string path(raft::node_id id) const {
    return directory_ + "/" + std::to_string(id);
  }
  actors::node& node(raft::node_id id) { return *nodes_.at(id); }
  uint64_t applied(raft::node_id id) {
    return node(id).status(0).applied.load();
  }
  raft::node_id leader() {
    for (auto& [id, n] : nodes_)
      if (n->status(0).leads.load())
        return id;
    return 0;
  }

private:
  static actors::peer_link_actor::behavior_type
  link(actors::peer_link_actor::pointer, cluster* all, raft::node_id from,
       raft::node_id to) {
    return {[=](actors::post& peer_message) {
      std::shared_lock lock{all->mutex_};
      if (auto i = all->nodes_.find(to); i != all->nodes_.end())
        i->second->on_peer_message(from, std::move(peer_message.message));
    }};
  }

  std::string directory_;
  net::system_environment environment_;
  persistence::posix_disk disk_;
  persistence::shared_resources shared_ =
    persistence::make_shared_resources(32 << 20, 96 << 20);
  caf::actor_system_config config_;
  caf::actor_system system_{config_};
  std::shared_mutex mutex_; // of which nodes there are
  std::map<raft::node_id, std::unique_ptr<actors::node>> nodes_;
};

/// Clients that push one message after the other, each when the last one was
/// answered, and note how long that took.
class load : public domain::reply_port {
public:
  load(cluster& on, raft::node_id door) : on_(on), door_(door) {
    while (digits_.size() < 64 * payload_bytes)
      digits_ += fmt::format("{:016x}", environment_.random());
    for (size_t i = 0; i < clients; ++i)
      next(i);
  }

  ~load() override { stop(); }

  void deliver(uint64_t client, domain::reply answer) override {
    auto now = steady::now();
    std::unique_lock lock{mutex_};
    if (std::holds_alternative<domain::transaction_reply>(answer))
      bytes_ += payload_bytes;
    else
      ++errors_;
    took_.push_back(now - sent_[client]);
    if (stopping_) {
      ++stopped_;
      changed_.notify_all();
      return;
    }
    lock.unlock();
    next(client);
  }

  void stop() {
    std::unique_lock lock{mutex_};
    stopping_ = true;
    changed_.wait(lock, [&] { return stopped_ == clients; });
  }
  uint64_t bytes() {
    std::lock_guard lock{mutex_};
    return bytes_;
  }
  uint64_t errors() {
    std::lock_guard lock{mutex_};
    return errors_;
  }
  /// Of the answers since the last call: median, 99th percentile, longest.
  std::string latencies() {
    std::lock_guard lock{mutex_};
    auto all = std::exchange(took_, {});
    std::sort(all.begin(), all.end());
    auto ms = [&](double part) {
      auto at = static_cast<size_t>(part * static_cast<double>(all.size() - 1));
      return std::chrono::duration<double, std::milli>(all[at]).count();
    };
    return all.empty() ? "no answer"
                       : fmt::format("{} writes, ms: p50 {:.1f}, p99 {:.1f}, "
                                     "longest {:.1f}",
                                     all.size(), ms(0.5), ms(0.99), ms(1));
  }

private:
  void next(size_t client) {
    auto text = digits_.substr(
      environment_.random() % (digits_.size() - payload_bytes), payload_bytes);
    text.front() = text.back() = '"';
    domain::transaction push;
    push.request_id = environment_.new_uuid();
    push.tenant = domain::default_tenant();
    push.kind = domain::request_kind::push;
    domain::push_item item;
    item.queue = "q";
    item.partition = "p" + std::to_string(client);
    item.message_id = environment_.new_uuid();
    item.payload = domain::slice::own(std::move(text));
    push.pushes.push_back(std::move(item));
    {
      std::lock_guard lock{mutex_};
      sent_[client] = steady::now();
    }
    caf::anon_send(
      on_.node(door_).tenant_group_of(0),
      actors::submit{{{std::make_shared<const domain::command>(std::move(push)),
                       domain::reply_to{as_port(), client}}}});
  }
  // Lives until all were answered.
  std::shared_ptr<domain::reply_port> as_port() {
    return {std::shared_ptr<void>{}, this};
  }

  cluster& on_;
  const raft::node_id door_;
  net::system_environment environment_;
  // Payloads are cut from this random text, so that they compress poorly.
  std::string digits_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::map<size_t, steady::time_point> sent_;
  std::vector<steady::duration> took_;
  uint64_t bytes_ = 0, errors_ = 0;
  size_t stopped_ = 0;
  bool stopping_ = false;
};

uint64_t store_bytes() {
  const auto* given = std::getenv("QUEEN_TEST_SNAPSHOT_MB");
  return (given ? std::stoull(given) : 100) << 20;
}

template <class Condition>
void wait_for(const char* what, Condition done) {
  INFO(what);
  const std::chrono::seconds longest{120 + (store_bytes() >> 22)};
  for (auto end = steady::now() + longest; !done();
       std::this_thread::sleep_for(5ms))
    REQUIRE(steady::now() < end);
}

// Any other leader would hand over to node 1 in the middle of the test, and a
// new leader sends a snapshot of its own.
void boot_with_preferred_leader(cluster& all) {
  for (raft::node_id id : {1, 2, 3})
    all.boot(id);
  wait_for("the preferred leader", [&] {
    if (const auto leader = all.leader(); leader > 1)
      all.node(leader).transfer_leaderships();
    return all.leader() == 1;
  });
}

uint64_t digest(const persistence::store& of) {
  uint64_t sum = 0;
  auto at = of.scan("", "");
  for (at->seek(""); at->valid(); at->next())
    sum = XXH3_64bits_withSeed(
      at->value().data(), at->value().size(),
      XXH3_64bits_withSeed(at->key().data(), at->key().size(), sum));
  return sum;
}

} // namespace

TEST_CASE("a node that comes late gets the store while clients go on writing") {
  cluster all;
  boot_with_preferred_leader(all);
  const raft::node_id leader = 1;
  wait_for("a second copy", [&] { return all.applied(2) > 0; });
  all.lose(3);
  load writers{all, leader};
  wait_for("a store to send", [&] { return writers.bytes() > store_bytes(); });
  (void)writers.latencies();
  std::this_thread::sleep_for(2s);
  const auto before = writers.latencies();
  const auto began = steady::now();
  all.boot(3);
  const auto known = all.applied(leader);
  wait_for("the store", [&] { return all.applied(3) >= known; });
  const std::chrono::duration<double> took = steady::now() - began;
  const auto during = writers.latencies();
  const auto sent = all.node(3).store(0).size();
  writers.stop();
  // Entries of raft's own may still come.
  wait_for("the same rows", [&] {
    return digest(all.node(3).store(0)) == digest(all.node(leader).store(0));
  });
  // Its own first store has been replaced, exactly once.
  CHECK(std::filesystem::exists(all.path(3) + "/group-0.1"));
  CHECK_FALSE(std::filesystem::exists(all.path(3) + "/group-0"));
  WARN(fmt::format("a store of {} MB in {:.1f} s, {} calls to be sent again\n"
                   "before: {}\nduring: {}",
                   sent.disk_bytes >> 20, took.count(), writers.errors(),
                   before, during));
}

TEST_CASE("a node that was away over several checkpoints needs no snapshot") {
  cluster all;
  boot_with_preferred_leader(all);
  // A node that missed the first election is silent for a while, and the log on
  // disk cannot serve a member that has no entry.
  wait_for("the first entry", [&] { return all.applied(3) > 0; });
  load writers{all, 1};
  wait_for("some entries", [&] { return all.applied(3) > 10; });
  all.stop(3);
  wait_for("a long log", [&] { return writers.bytes() > store_bytes(); });
  all.boot(3);
  const auto missed = all.applied(1);
  wait_for("the entries", [&] { return all.applied(3) >= missed; });
  writers.stop();
  wait_for("the same rows", [&] {
    return digest(all.node(3).store(0)) == digest(all.node(1).store(0));
  });
  CHECK(std::filesystem::exists(all.path(3) + "/group-0"));
  wait_for("the end of the hold",
           [&] { return all.node(1).log_stats().segments <= 4; });
}

} // namespace snapshot_test
