#include "bench/report.hpp"

#include <catch2/catch.hpp>

using queen::bench::over_runs;

TEST_CASE("a figure is summed up by its name, whatever else a run has") {
  const auto all = over_runs({{{"rate", 30}, {"p50", 1}},
                              {{"rate", 10}, {"flush", 700}, {"p50", 3}},
                              {{"rate", 20}, {"flush", 900}, {"p50", 2}}});
  std::string seen;
  for (const auto& [name, least, median, most] : all)
    for (const double value : {least, median, most})
      seen += name + "=" + std::to_string(static_cast<int>(value)) + " ";
  CHECK(seen == "rate=10 rate=20 rate=30 p50=1 p50=2 p50=3 "
                "flush=0 flush=700 flush=900 ");
}
