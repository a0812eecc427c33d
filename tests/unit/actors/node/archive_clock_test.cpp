#include "actors/node/archive/boot_entries.hpp"

#include <catch2/catch.hpp>

namespace archive_clock_test {

using namespace queen;
using namespace queen::actors;

namespace {

/// Node 1 with two groups, just after a boot.
struct booted_node : environment {
  booted_node() {
    wiring.env = this;
    wiring.heartbeat_gap_us = 250'000;
    wiring.groups = {{idle, nullptr, 0, counters},
                     {busy, nullptr, 0, counters}};
    clock = std::make_unique<archive_clock>(wiring);
  }

  int64_t wall_us() override { return now_us + 1000 * domain::second_us; }
  int64_t steady_us() override { return now_us; }
  uint64_t random() override { return 4; }
  bool has_threads() const override { return false; }

  int64_t now_us = 10 * domain::second_us;
  std::shared_ptr<group_status> idle = std::make_shared<group_status>();
  std::shared_ptr<group_status> busy = std::make_shared<group_status>();
  std::shared_ptr<raft_counters> counters = std::make_shared<raft_counters>();
  archiver_wiring wiring;
  std::unique_ptr<archive_clock> clock;
};

} // namespace

TEST_CASE("a boot entry needs a success, and then a newer commit index") {
  booted_node node;
  std::vector<std::function<void(bool)>> requests;
  node.wiring.append_empty_entry = [&](uint32_t, auto on_reply) {
    requests.push_back(std::move(on_reply));
  };
  boot_entries entries{node.wiring, *node.clock};
  entries.poll();
  CHECK(requests.empty());
  node.idle->leader = node.busy->leader = 2;
  entries.poll();
  requests.at(1)(false);
  entries.poll();
  REQUIRE(requests.size() == 3);
  requests[0](true);
  requests[2](true);
  node.counters->commit_sent_at_us = node.now_us - 1;
  node.now_us += domain::second_us;
  entries.poll();
  CHECK(entries.index(1) == UINT64_MAX);
  node.counters->commit_sent_at_us = node.now_us;
  node.busy->leader_commit = 7;
  entries.poll();
  CHECK(entries.index(1) == 7);
  CHECK(!entries.are_applied());
  node.busy->applied = 7;
  entries.poll();
  CHECK(entries.are_applied());
}

TEST_CASE("a boot entry is repeated if the term changes before it is located") {
  booted_node node;
  node.wiring.append_empty_entry = [](uint32_t, auto on_reply) {
    on_reply(true);
  };
  boot_entries entries{node.wiring, *node.clock};
  const auto poll = [&] {
    node.now_us += domain::second_us;
    entries.poll();
  };
  node.busy->leader = 2;
  poll();
  // The leader has committed entry 7, and only its reply has arrived.
  node.busy->term = node.busy->term + 1;
  node.busy->leader = 1;
  node.busy->commit = 6;
  poll();
  CHECK(entries.index(1) == UINT64_MAX);
  poll();
  node.busy->commit = 9;
  poll();
  CHECK(entries.index(1) == 9);
}

TEST_CASE("only a leader that hears a majority has a current commit index") {
  booted_node node;
  node.busy->has_peers = node.busy->caught_up = true;
  node.busy->leader = 2;
  node.counters->quorum_at_us = node.now_us;
  CHECK(node.clock->commit_age_us(1) == INT64_MAX);
  node.counters->commit_sent_at_us = node.now_us - 300'000;
  CHECK(node.clock->commit_age_us(1) == 300'000);
  CHECK(node.clock->commits_stale_since(0) == node.wall_us() - 300'000);
  node.busy->leader = 1;
  CHECK(node.clock->commit_age_us(1) == 0);
  node.now_us += 400'000;
  CHECK(node.clock->commit_age_us(1) == 400'000);
  node.busy->has_peers = false;
  CHECK(node.clock->commit_age_us(1) == 0);
}

} // namespace archive_clock_test
