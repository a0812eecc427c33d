// Runs beyond the fault model. QUEEN_TEST_SEEDS=N tries N seeds instead of 150.

#include "tests/sim/disaster.hpp"

#include "tests/sim/archive_incidents.hpp"

#include <catch2/catch.hpp>

#include <cstdlib>

namespace disaster_test {

TEST_CASE("beyond the fault model, a cluster serves every acknowledged write, "
          "or serves nothing and keeps every copy") {
  const char* wanted = std::getenv("QUEEN_TEST_SEEDS");
  const uint64_t seeds = wanted ? std::stoull(wanted) : 150;
  for (uint64_t seed = 1; seed <= seeds; ++seed) {
    INFO("queen_sim --disasters --seed " << seed);
    CHECK(queen::sim::run_disaster(seed).wrong == queen::sim::complaints{});
  }
}

TEST_CASE("a restore that succeeds is right, and one exists unless a node "
          "raises an alert") {
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    INFO("queen_sim --archives --seed " << seed);
    CHECK(queen::sim::run_archive_incidents(seed).wrong ==
          queen::sim::complaints{});
  }
}

} // namespace disaster_test
