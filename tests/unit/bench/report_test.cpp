#include "bench/load/report.hpp"

#include <catch2/catch.hpp>

namespace report_test {

using queen::bench::over_runs;

TEST_CASE(
  "figures are aggregated by name, and a missing figure counts as zero") {
  const auto summaries =
    over_runs({{{"rate", 30}, {"p50", 1}},
               {{"rate", 10}, {"flush", 700}, {"p50", 3}},
               {{"rate", 20}, {"flush", 900}, {"p50", 2}}});
  std::string actual;
  for (const auto& [name, min, median, max] : summaries)
    for (const double value : {min, median, max})
      actual += name + "=" + std::to_string(static_cast<int>(value)) + " ";
  CHECK(actual == "rate=10 rate=20 rate=30 p50=1 p50=2 p50=3 "
                  "flush=0 flush=700 flush=900 ");
}

} // namespace report_test
