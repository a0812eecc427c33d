#include "net/scheduler/long_work.hpp"

#include <catch2/catch.hpp>

namespace long_work_test {

using queen::net::long_work_detector;

TEST_CASE("a turn that computes is long work until it exceeds the bound") {
  long_work_detector detector{1000, 3};
  for (const uint64_t turn : {1U, 2U})
    for (int64_t n = 0; n < 6; ++n)
      CHECK(detector.observe({{turn, n * 500}, {0, 0}}) == (n >= 1 && n <= 3));
}

TEST_CASE("a blocked lane is not long work, even while another computes") {
  long_work_detector detector{1000, 100};
  for (int64_t n = 0; n < 3; ++n)
    CHECK_FALSE(detector.observe({{1, n * 500}, {1, n * 10}}));
}

TEST_CASE("a long queue is long work while it advances, on any thread") {
  long_work_detector detector{1000, 100};
  CHECK_FALSE(detector.observe({{1, 9000, 1}}));
  CHECK(detector.observe({{1, 500, 2}}));
  CHECK_FALSE(detector.observe({{1, 500, 2}}));
}

} // namespace long_work_test
