#include "actors/node/admission/freeze_detector.hpp"

#include <catch2/catch.hpp>

namespace freeze_detector_test {

using queen::actors::freeze_detector;
using queen::domain::second_us;
using queen::domain::time_us;

TEST_CASE("requests date from before a freeze until the sockets are read") {
  freeze_detector detector;
  const time_us start = 100 * second_us;
  CHECK(detector.held_since(start) == start);
  detector.tick(start);
  auto now = start + 60 * second_us;
  for (size_t tick = 0; tick <= freeze_detector::backlog_ticks; ++tick) {
    CHECK(detector.held_since(now) == start);
    now += second_us / 10;
    detector.tick(now);
  }
  CHECK(detector.held_since(now) == now);
}

TEST_CASE("a short freeze is noticed, and soon forgotten") {
  freeze_detector detector;
  detector.tick(second_us);
  auto now = second_us + freeze_detector::freeze_min_us;
  for (size_t tick = 0; tick <= freeze_detector::short_backlog_ticks; ++tick) {
    CHECK(detector.held_since(now) == second_us);
    now += second_us / 10;
    detector.tick(now);
  }
  CHECK(detector.held_since(now) == now);
}

TEST_CASE("a thread that keeps stalling forgets its old freezes") {
  freeze_detector detector;
  for (time_us seconds = 2; seconds <= 1000; seconds += 2)
    detector.tick(seconds * second_us);
  CHECK(detector.held_since(1000 * second_us) == 960 * second_us);
}

} // namespace freeze_detector_test
