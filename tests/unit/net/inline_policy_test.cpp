#include "net/inline_policy.hpp"

#include <catch2/catch.hpp>

using queen::net::inline_policy;
using next = inline_policy::next;
using namespace std::chrono_literals;

namespace {

struct thread {
  /// So many calls are read at once, and no more come. False: the pool got
  /// them.
  bool runs(size_t calls, inline_policy::duration takes) {
    auto decided = policy.decide(calls, calls, now);
    if (decided == next::read_on)
      decided = policy.decide(calls, calls, now);
    if (decided == next::run)
      policy.ran(now, now + takes);
    now += takes;
    return decided == next::run;
  }

  inline_policy policy{true};
  inline_policy::time_point now{1h};
};

} // namespace

TEST_CASE("a call that is alone runs inline at once") {
  inline_policy policy{GENERATE(false, true)};
  CHECK(policy.decide(1, 1, {}) == next::run);
  CHECK(policy.decide(1, 1, {}) == next::run);
}

TEST_CASE("a few calls run together once a turn has brought no more") {
  thread one;
  CHECK(one.policy.decide(2, 2, one.now) == next::read_on);
  CHECK(one.policy.decide(9, 9, one.now) == next::read_on);
  CHECK(one.policy.decide(9, 9, one.now) == next::run);
  // The first of them to ask again is not taken for a client that is alone.
  CHECK(one.policy.decide(1, 1, one.now) == next::read_on);
  CHECK(one.policy.decide(1, 1, one.now) == next::run);
  CHECK(one.policy.decide(1, 1, one.now) == next::run);
}

TEST_CASE("calls that keep coming go to the pool, parked ones too") {
  thread one;
  const bool parked = GENERATE(false, true);
  size_t read = 2;
  for (; read <= inline_policy::batch_max; ++read)
    REQUIRE(one.policy.decide(read, parked ? 0 : read, one.now) ==
            next::read_on);
  CHECK(one.policy.decide(read, parked ? 0 : read, one.now) == next::hand_over);
}

TEST_CASE("a call goes to the pool while that has many others") {
  thread one;
  CHECK(one.policy.decide(1, inline_policy::batch_max + 1, one.now) ==
        next::hand_over);
}

TEST_CASE("one of several HTTP threads runs no batches") {
  inline_policy policy{false};
  CHECK(policy.decide(2, 2, {}) == next::hand_over);
  CHECK(policy.decide(1, 2, {}) == next::hand_over);
}

TEST_CASE("short rounds stay inline, though one now and then is long") {
  thread one;
  for (int round = 1; round <= 1000; ++round)
    REQUIRE(one.runs(16, round % 20 == 0 ? 4ms : 500us));
}

TEST_CASE("long rounds leave nearly all batches to the pool") {
  thread one;
  int inlined = 0;
  for (int round = 0; round < 10000; ++round)
    inlined += one.runs(16, 2ms) ? 1 : 0;
  CHECK(inlined < 1000);
  CHECK(one.runs(1, 2ms));
  one.now += 1s;
  CHECK(one.runs(16, 500us));
}

TEST_CASE("after a round that a slow disk held up nothing runs inline") {
  thread one;
  REQUIRE(one.runs(1, inline_policy::round_max + 1us));
  CHECK(one.policy.calls_max(one.now) == 0);
  CHECK_FALSE(one.runs(1, 100us));
  one.now += 1s;
  CHECK(one.runs(1, 100us));
}
