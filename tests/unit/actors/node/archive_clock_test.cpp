#include "actors/node/archive/archive_clock.hpp"

#include <catch2/catch.hpp>

namespace archive_clock_test {

using namespace queen;
using namespace queen::actors;
using boot_check = archive_clock::boot_check;

namespace {

/// Node 1 with two groups, just after a boot.
struct booted_node : environment {
  booted_node() {
    wiring.env = this;
    wiring.heartbeat_gap_us = 250'000;
    wiring.groups = {{idle, nullptr, 0, counters},
                     {busy, nullptr, 0, counters}};
    clock = std::make_unique<archive_clock>(wiring);
    clock->age_clock();
    clock->resume({});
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

TEST_CASE("the boot check passes only once every group's clock is known") {
  booted_node node;
  node.clock->on_stored_stamp(node.wall_us());
  node.idle->clock.start(node, 0, 0);
  CHECK(node.clock->check_boot() == boot_check::pending);
  node.busy->clock.start(node, node.wall_us(), 0);
  CHECK(node.clock->check_boot() == boot_check::passed);
}

TEST_CASE("any group shows a step back, also after its clock was slewed") {
  booted_node node;
  node.busy->clock.start(node, node.wall_us() + 530'000, 0);
  CHECK(node.clock->check_boot() == boot_check::stepped_back);
  node.idle->clock.start(node, 0, 0);
  for (int second = 0; second < 20; ++second) {
    node.now_us += domain::second_us;
    node.busy->clock.adjust(node);
  }
  REQUIRE(node.busy->clock.offset_us() == 0);
  CHECK(node.clock->check_boot() == boot_check::stepped_back);
}

TEST_CASE("a long election does not hide a step back") {
  booted_node node;
  const auto stamp = node.wall_us() + domain::second_us;
  node.clock->on_stored_stamp(stamp);
  node.now_us += 5 * domain::second_us;
  node.idle->clock.start(node, 0, 0);
  node.busy->clock.start(node, stamp, 0);
  CHECK(node.clock->check_boot() == boot_check::stepped_back);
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
