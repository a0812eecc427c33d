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

TEST_CASE("a request keeps the date of a freeze while it waits in the node") {
  freeze_detector detector;
  auto now = second_us;
  const auto run_for = [&](time_us duration_us) {
    for (const auto end = now + duration_us; now < end; now += second_us / 10)
      detector.tick(now);
    return now - second_us / 10;
  };
  const auto first_start = run_for(second_us);
  const auto first_thaw = now += 5 * second_us;
  const auto second_start = run_for(10 * second_us);
  const auto second_thaw = now += 5 * second_us;
  run_for(10 * second_us);

  CHECK(detector.held_since(now, now - first_start) == first_start);
  CHECK(detector.held_since(now, now - first_thaw) == first_start);
  CHECK(detector.held_since(now, now - second_start) == second_start);
  CHECK(detector.held_since(now, now - second_thaw) == second_start);
  CHECK(detector.held_since(now, second_us) == now);
  run_for(freeze_detector::remembered_us);
  CHECK(detector.held_since(now, now - first_thaw) == now);
}

TEST_CASE("a request that TCP retransmits has the date of the freeze") {
  const time_us freeze_us =
    GENERATE(260'000, 900'000, 7 * second_us, 55 * second_us, 3000 * second_us);
  const time_us first_wait_us = GENERATE(200'000, 250'000, 290'000);
  constexpr time_us start = 100 * second_us, tick_us = second_us / 10;
  const auto thaw = start + freeze_us;
  auto arrival = start;
  for (auto wait_us = first_wait_us; arrival < thaw; wait_us *= 2) {
    wait_us = std::min(wait_us, freeze_detector::retransmission_max_us);
    arrival += wait_us;
  }
  freeze_detector detector;
  detector.tick(start);
  auto now = thaw;
  for (; now <= arrival; now += tick_us)
    detector.tick(now);
  CHECK(detector.held_since(arrival, 0, arrival - start) == start);

  for (; now <= arrival + 3 * second_us; now += tick_us)
    detector.tick(now);
  // The connection has been used since the node has read its sockets.
  CHECK(detector.held_since(now, 0, tick_us) == now);
  for (; now <= thaw + 130 * second_us; now += tick_us)
    detector.tick(now);
  CHECK(detector.held_since(now, 0, now - start) == now);
}

TEST_CASE("a thread that keeps stalling forgets its old freezes") {
  freeze_detector detector;
  for (time_us seconds = 2; seconds <= 1000; seconds += 2)
    detector.tick(seconds * second_us);
  CHECK(detector.held_since(1000 * second_us) == 960 * second_us);
}

} // namespace freeze_detector_test
