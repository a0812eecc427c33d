// Seeds that every build runs. A failure prints how to repeat it alone with
// queen_sim. Each tag is a ctest entry of its own.

#include "tests/sim/run.hpp"

#include <catch2/catch.hpp>

#include <cstdlib>
#include <random>
#include <sstream>

namespace sim_test {

using namespace queen::sim;

namespace {

constexpr uint64_t fixed_seeds = 500;

choice everything() {
  choice out;
  out.faults = all_faults();
  return out;
}

choice with_workloads(std::vector<std::string> names) {
  auto out = everything();
  out.kind = scenario::workloads;
  out.workloads = std::move(names);
  return out;
}

void try_it(const plan& what) {
  INFO(text_of(what) << "\nqueen_sim " << command_of(what));
  auto got = run(what);
  for (auto& wrong : got.wrong)
    FAIL_CHECK(wrong);
}

void try_seeds(uint64_t count, const choice& from) {
  for (uint64_t seed = 1; seed <= count; ++seed)
    try_it(draw_plan(seed, from));
}

} // namespace

TEST_CASE("seeds 1 to 500 draw every scenario, mode and workload") {
  std::set<std::string> drawn;
  for (uint64_t seed = 1; seed <= fixed_seeds; ++seed)
    drawn.insert_range(coverage_of(draw_plan(seed, everything())));
  for (const auto& name : full_coverage()) {
    INFO(name);
    CHECK(drawn.erase(name) == 1);
  }
  CHECK(drawn.empty());
}

TEST_CASE("the same seed is the same run, byte for byte") {
  auto traced = [](uint64_t seed) {
    std::ostringstream out;
    run(draw_plan(seed, with_workloads({})), &out);
    return out.str();
  };
  for (uint64_t seed : {1, 2}) {
    auto first = traced(seed);
    CHECK(first.size() > 10'000);
    CHECK((first == traced(seed)));
  }
}

TEST_CASE("a backup has all that was answered before it, and nothing by "
          "halves",
          "[storage]") {
  try_seeds(40, with_workloads({"backups"}));
}

TEST_CASE("an archive restores every entry that it has, and no other",
          "[storage]") {
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    auto from =
      with_workloads({"archive", seed % 2 ? "pipeline" : "dead-letters"});
    from.nodes = seed % 3 == 0 ? 1 : 0;
    try_it(draw_plan(seed, from));
  }
}

TEST_CASE("job queues keep their guarantees under faults", "[jobs]") {
  try_seeds(50, with_workloads({"jobs"}));
}

TEST_CASE("flow policies keep their guarantees under faults", "[flow]") {
  try_seeds(50, with_workloads({"flow"}));
}

TEST_CASE("cancellations keep their guarantees under faults", "[cancels]") {
  try_seeds(50, with_workloads({"cancels"}));
}

TEST_CASE("encryption and key rotation leak nothing and change nothing",
          "[storage]") {
  const std::vector<std::string> others{"pipeline", "steps", "watches",
                                        "timers",   "keyed", "locks"};
  for (uint64_t seed = 1; seed <= 12; ++seed)
    try_it(draw_plan(
      seed, with_workloads({"encryption", others[seed % others.size()]})));
}

TEST_CASE("conflicting requests keep every effect true under any schedule",
          "[conflicts]") {
  for (auto name : {"deletions", "trims", "sweeps", "hot-keys", "hot-leases",
                    "busy-leases", "named-pops"}) {
    auto from = with_workloads({name});
    from.nodes = 1;
    from.modes = {"priorities", "switches", "limits", "liveness"};
    try_seeds(20, from);
  }
}

TEST_CASE("an abandoned attempt has no effect after a later one was answered",
          "[conflicts]") {
  try_seeds(12, with_workloads({"attempts"}));
}

TEST_CASE("an attempt without a number does not outlast a freeze",
          "[conflicts]") {
  try_seeds(12, with_workloads({"freezes"}));
}

TEST_CASE("a late extension does not shorten a lease", "[conflicts]") {
  try_seeds(12, with_workloads({"extensions"}));
}

// The same ones each time, so that a failure is the change's; as many fresh
// ones as QUEEN_TEST_SEEDS says.
TEST_CASE("many seeds, with everything that can go wrong", "[seeds]") {
  auto fresh = std::getenv("QUEEN_TEST_SEEDS");
  auto count = fresh ? std::strtoull(fresh, nullptr, 10) : fixed_seeds;
  uint64_t first = fresh ? std::random_device{}() : 1;
  for (auto seed = first; seed < first + count; ++seed)
    try_it(draw_plan(seed, everything()));
}

} // namespace sim_test
