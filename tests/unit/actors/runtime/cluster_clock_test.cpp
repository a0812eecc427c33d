#include "actors/protocol/format_agreement.hpp"
#include "actors/runtime/cluster_clock.hpp"
#include "actors/runtime/peer_clocks.hpp"
#include "actors/runtime/slew.hpp"

#include <catch2/catch.hpp>

#include <functional>
#include <map>

namespace cluster_clock_test {

using namespace queen;
using namespace queen::actors;

namespace {

constexpr int64_t second_us = 1'000'000, tick_us = 100'000;

/// Node 1 of three, whose peers' reports the test sends.
struct clocked_node : environment {
  clocked_node() {
    clock.attach(peers, 0, false);
    clock.set_voters({1, 2, 3});
  }

  int64_t wall_us() override { return true_us + wall_error_us; }
  int64_t steady_us() override { return true_us - 999 * second_us; }
  uint64_t random() override { return 4; }
  bool has_threads() const override { return false; }

  /// `cluster_error_us`: of the sender's cluster clock, if it has one.
  void report(raft::node_id from, int64_t error_us, int64_t delay_us = 0,
              std::optional<int64_t> cluster_error_us = {}) {
    const auto sent_us = true_us - delay_us;
    const auto origin_us = 500 * second_us;
    peers->on_report(from,
                     {from,
                      sent_us - origin_us,
                      sent_us + error_us,
                      {cluster_error_us ? origin_us + *cluster_error_us : 0}},
                     steady_us());
  }
  void run(int64_t duration_us) {
    for (int64_t us = 0; us < duration_us; us += tick_us) {
      true_us += tick_us;
      clock.adjust(*this);
    }
  }
  int64_t error_us() { return clock.now(*this) - true_us; }

  int64_t true_us = 10'000 * second_us, wall_error_us = 0;
  std::shared_ptr<peer_clocks> peers = std::make_shared<peer_clocks>(1);
  std::atomic<int64_t> ahead_us{0};
  cluster_clock clock{ahead_us};
};

/// Leads for 400 seconds, in which the peers' wall clocks have the error that
/// `error_at` gives for the elapsed time, and sets a deadline at every tick.
int64_t most_early_us(clocked_node& node, int64_t duration_us,
                      const std::function<int64_t(int64_t)>& error_at) {
  node.clock.start(node, 0, 0);
  std::multimap<domain::time_us, int64_t> due; // cluster time to true time
  int64_t early_us = 0;
  for (int64_t us = 0; us < 400 * second_us; us += tick_us) {
    node.report(2, error_at(us));
    node.report(3, error_at(us));
    node.run(tick_us);
    const auto now = node.clock.now(node);
    for (; !due.empty() && due.begin()->first <= now; due.erase(due.begin())) {
      const auto [deadline, true_deadline_us] = *due.begin();
      const auto passed_at_us = node.true_us - (now - deadline);
      // The clock also gained up to one step of slewing during this tick.
      early_us = std::max(early_us, true_deadline_us - passed_at_us -
                                      tick_us / slew_forward_divisor);
    }
    due.emplace(now + padded(duration_us, node.clock.lag_us()),
                node.true_us + duration_us);
  }
  return early_us;
}

} // namespace

TEST_CASE("true time lies between the clocks that majorities have reached") {
  auto range = [](std::vector<int64_t> clocks, size_t voters) {
    auto found = bounds_of(std::move(clocks), voters);
    return std::pair{found.earliest_us, found.latest_us.value_or(-1)};
  };
  using span = std::pair<int64_t, int64_t>;
  CHECK(range({7}, 1) == span{7, 7});
  CHECK(range({900, 5, 7}, 3) == span{7, 7});
  CHECK(range({900, 5}, 3) == span{5, 900});
  CHECK(range({1, 2, 3, 4}, 5) == span{2, 3});
  CHECK(range({900, 5}, 5) == span{5, -1});
}

TEST_CASE("after a full restart one wrong wall clock does not set the time") {
  clocked_node node;
  node.wall_error_us = GENERATE(600, -600) * second_us;
  node.report(2, 0);
  node.report(3, 0);
  node.clock.start(node, 0, 0);
  CHECK(node.error_us() == 0);
  CHECK_FALSE(node.clock.lag_to_record());
}

TEST_CASE("in doubt the clock starts at the earlier time, and records how far "
          "it may be behind") {
  clocked_node node;
  node.wall_error_us = 600 * second_us;
  node.report(2, 0);
  node.clock.start(node, 0, 0);
  CHECK(node.error_us() == 0);
  REQUIRE(node.clock.lag_to_record() == 600 * second_us);
  node.clock.recorded(600 * second_us);
  node.run(10 * second_us);
  CHECK(node.error_us() == 0);
  node.report(3, 0);
  node.run(tick_us);
  CHECK(node.clock.lag_to_record() == 0);
}

TEST_CASE("a full restart keeps a recorded lag unless the operator resets it") {
  const bool reset = GENERATE(false, true);
  clocked_node node;
  node.clock.attach(node.peers, 0, reset);
  node.report(2, 0);
  node.report(3, 0);
  node.clock.start(node, 0, 20 * second_us);
  CHECK(node.error_us() == (reset ? 0 : -20 * second_us));
}

TEST_CASE("a message that waited through a pause does not set the clock back") {
  const bool leader_reports = GENERATE(false, true);
  clocked_node node;
  if (leader_reports)
    node.report(2, 0, 0, 0);
  node.clock.on_leader_clock(node, 2, 1, node.true_us);
  const auto sent_us = node.true_us + tick_us;
  node.true_us += 10 * second_us;
  if (leader_reports)
    node.report(2, 0, node.true_us - sent_us, 0);
  // Reports also cover a leader whose first message is the late one.
  node.clock.on_leader_clock(node, 2, leader_reports ? 2 : 1, sent_us);
  node.clock.start(node, 0, 0);
  CHECK(node.error_us() <= 0);
  CHECK(node.error_us() > -10'000);
}

TEST_CASE("a follower adopts the clock of a leader that is behind") {
  clocked_node node;
  node.clock.on_leader_clock(node, 2, 1, node.true_us);
  node.clock.on_leader_clock(node, 3, 2, node.true_us - 20 * second_us);
  node.clock.start(node, 0, 0);
  CHECK(node.error_us() == -20 * second_us);
}

TEST_CASE("a peer's clock that waited through a pause is not continued") {
  clocked_node node;
  node.report(2, 0);
  node.clock.on_peer_clock(node, node.true_us - 4 * second_us);
  node.clock.start(node, 0, 0);
  CHECK(node.error_us() == -cluster_clock::tolerance_us);
}

TEST_CASE("a leader's first messages may have waited through a pause") {
  const bool heard_for_long = GENERATE(false, true);
  clocked_node node;
  node.report(3, 0);
  node.clock.on_leader_clock(node, 2, 1, node.true_us - 4 * second_us);
  node.run(second_us);
  // The leader is really behind if later messages agree.
  if (heard_for_long)
    node.clock.on_leader_clock(node, 2, 1, node.true_us - 4 * second_us);
  node.clock.start(node, 0, 0);
  CHECK(node.error_us() ==
        (heard_for_long ? -4 * second_us : -cluster_clock::tolerance_us));
}

TEST_CASE("the clock of a peer that was cut off does not skip a recorded lag") {
  clocked_node node;
  node.report(2, 0);
  node.clock.on_peer_clock(node, node.true_us);
  node.clock.start(node, 0, 20 * second_us);
  CHECK(node.error_us() == -20 * second_us);
}

TEST_CASE("an offset is slewed away, and the clock neither jumps nor goes "
          "back") {
  const auto offset_us = GENERATE(2, -2) * second_us;
  clocked_node node;
  node.report(2, 0);
  node.report(3, 0);
  node.clock.on_leader_clock(node, 2, 1, node.true_us + offset_us);
  node.clock.start(node, 0, std::max<int64_t>(-offset_us, 0));
  node.run(tick_us);
  CHECK(node.clock.offset_us() == offset_us);
  bool steady = true;
  for (int tick = 0; tick < 1700; ++tick) {
    node.true_us += tick_us;
    const auto before = node.clock.now(node);
    node.clock.adjust(node);
    const auto step_us = node.clock.now(node) - before;
    steady &= step_us >= 0 && step_us <= tick_us / slew_forward_divisor;
  }
  CHECK(steady);
  CHECK(node.error_us() == 0);
  CHECK(node.clock.offset_us() == 0);
}

TEST_CASE("a deadline from before a majority's wall clocks jumped ahead does "
          "not come early") {
  enum class leads : uint8_t { before, after, after_recording };
  const auto when =
    GENERATE(leads::before, leads::after, leads::after_recording);
  const int64_t jump_us = GENERATE(51'000, 190'000, 5 * second_us);
  clocked_node node;
  node.report(2, 0);
  node.report(3, 0);
  node.clock.on_leader_clock(node, 2, 1, node.true_us);
  if (when == leads::before)
    node.clock.start(node, 0, 0);
  node.run(second_us);
  node.report(2, jump_us);
  node.report(3, jump_us);
  if (when == leads::after_recording) {
    node.run(second_us);
    node.clock.start(node, 0, jump_us);
  } else if (when == leads::after) {
    node.clock.start(node, 0, 0);
  }
  node.run(50 * second_us);
  CHECK(node.error_us() == 0);
  CHECK(node.clock.lag_us() == jump_us); // new deadlines are padded
  node.run(270 * second_us);
  CHECK(node.error_us() == jump_us);
}

TEST_CASE("no short deadline comes early when the wall clocks step twice") {
  const int64_t first_us = GENERATE(-600 * second_us, -30'000, 0, 30'000);
  const int64_t then_us = GENERATE(-150'000, 0, 60'000, 190'000, second_us);
  const int64_t duration_us = GENERATE(1, 9, 59) * second_us;
  CAPTURE(first_us, then_us, duration_us);
  clocked_node node;
  const auto error_at = [&](int64_t us) {
    const auto moved_us = us < 14 * second_us ? first_us : then_us;
    return us < 10 * second_us ? 0 : moved_us;
  };
  CHECK(most_early_us(node, duration_us, error_at) == 0);
  CHECK(std::abs(node.error_us() - then_us) <= cluster_clock::tolerance_us);
}

TEST_CASE("small steps of a lag take at most the tolerance off a deadline") {
  const int64_t steps = GENERATE(range(1, 10));
  clocked_node node;
  const auto error_at = [&](int64_t us) {
    return 60'000 + 30'000 * std::clamp<int64_t>(us / second_us - 50, 0, steps);
  };
  CHECK(most_early_us(node, 30 * second_us, error_at) <=
        cluster_clock::tolerance_us);
  CHECK(node.error_us() == 60'000 + 30'000 * steps);
}

TEST_CASE("a full restart does not shorten the wait before slewing") {
  clocked_node node;
  node.report(2, 0);
  node.report(3, 0);
  node.clock.start(node, 0, 5 * second_us);
  node.run(59 * second_us);
  CHECK(node.error_us() == -5 * second_us);
}

TEST_CASE("wall clocks that keep stepping ahead leave a bounded lag") {
  clocked_node node;
  const auto error_at = [](int64_t us) { return us / second_us / 5 * 60'000; };
  CHECK(most_early_us(node, 30 * second_us, error_at) == 0);
  CHECK(node.clock.lag_us() < 2 * second_us);
}

TEST_CASE("a padded duration does not end early while the clock catches up") {
  const auto duration_us = GENERATE(1, 60, 500) * second_us;
  clocked_node node;
  node.report(2, 0);
  node.report(3, 0);
  node.clock.start(node, 0, 5 * second_us);
  node.run(60 * second_us); // until slewing begins
  const auto deadline =
    node.clock.now(node) + padded(duration_us, node.clock.lag_us());
  node.run(duration_us);
  CHECK(node.clock.now(node) == deadline);
}

TEST_CASE("an announcement carries the clocks") {
  announcement sent{7, 0, {}, "1.0"};
  const auto without = encode(sent);
  sent.clocks = {9, 100, 200, {0, -5}};
  CHECK(decode_announcement(encode(sent)).clocks.ahead_us ==
        sent.clocks.ahead_us);
  CHECK(decode_announcement(without).clocks.boot_id == 0);
}

} // namespace cluster_clock_test
