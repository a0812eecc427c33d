// When the metrics' scans of the store run.

#include "net/metrics/scan_schedule.hpp"

#include <catch2/catch.hpp>

#include <vector>

namespace scan_schedule_test {

using queen::net::scan_schedule;
using times = std::vector<int64_t>;

namespace {

/// When each scan starts, with an interval of 60 and an idle factor of 10.
times starts_of(const times& durations) {
  scan_schedule schedule{60, 10};
  times starts;
  int64_t now = 0;
  for (const auto duration : durations) {
    while (!schedule.is_due(now) && now < 100'000)
      ++now;
    starts.push_back(now);
    schedule.start(now);
    now += duration;
    CHECK(!schedule.is_due(now));
    schedule.finish(now, duration);
  }
  return starts;
}

} // namespace

TEST_CASE("cheap scans start once per interval") {
  CHECK(starts_of({1, 5, 2, 1}) == times{0, 60, 120, 180});
}

TEST_CASE("expensive scans pause in proportion to their duration") {
  CHECK(starts_of({20, 20, 20, 1, 1}) == times{0, 60, 280, 500, 560});
}

TEST_CASE("a freeze during a scan does not postpone the next one") {
  CHECK(starts_of({900, 1, 1}) == times{0, 900, 960});
  CHECK(starts_of({1, 900, 1, 1}) == times{0, 60, 970, 1030});
}

} // namespace scan_schedule_test
