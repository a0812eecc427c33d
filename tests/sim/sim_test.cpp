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

choice everything() {
  choice out;
  out.faults = all_faults();
  return out;
}

void try_it(const plan& what) {
  INFO(text_of(what) << "\nqueen_sim " << command_of(what));
  auto got = run(what);
  for (auto& wrong : got.wrong)
    FAIL_CHECK(wrong);
}

} // namespace

TEST_CASE("the same seed is the same run, byte for byte") {
  auto traced = [](uint64_t seed) {
    std::ostringstream out;
    run(draw_plan(seed, everything()), &out);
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
  auto from = everything();
  from.workloads = {"backups"};
  // A disk that is replaced takes its backups along.
  from.faults.erase(fault_kind::wipe);
  for (uint64_t seed = 1; seed <= 40; ++seed)
    try_it(draw_plan(seed, from));
}

TEST_CASE("an archive restores every entry that it has, and no other",
          "[storage]") {
  auto from = everything();
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    from.workloads = {"archive", seed % 2 ? "pipeline" : "dead-letters"};
    from.nodes = seed % 3 == 0 ? 1 : 0;
    try_it(draw_plan(seed, from));
  }
}

TEST_CASE("job queues and flow policies keep their guarantees under faults",
          "[jobs]") {
  for (auto name : {"jobs", "flow", "cancels"}) {
    auto from = everything();
    from.workloads = {name};
    for (uint64_t seed = 1; seed <= 50; ++seed)
      try_it(draw_plan(seed, from));
  }
}

TEST_CASE("encryption and key rotation leak nothing and change nothing",
          "[storage]") {
  const std::vector<std::string> others{"pipeline", "steps", "watches",
                                        "timers",   "keyed", "locks"};
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    auto from = everything();
    from.workloads = {"encryption", others[seed % others.size()]};
    try_it(draw_plan(seed, from));
  }
}

TEST_CASE("conflicting requests keep every effect true under any schedule",
          "[conflicts]") {
  for (auto name : {"deletions", "trims", "sweeps", "hot-keys", "hot-leases",
                    "busy-leases", "named-pops"}) {
    auto from = everything();
    from.workloads = {name};
    from.nodes = 1;
    from.modes.emplace(mode_names().begin(), mode_names().end());
    for (uint64_t seed = 1; seed <= 20; ++seed)
      try_it(draw_plan(seed, from));
  }
}

TEST_CASE("an abandoned attempt has no effect after a later one was answered",
          "[conflicts]") {
  auto from = everything();
  from.workloads = {"attempts"};
  for (uint64_t seed = 1; seed <= 12; ++seed)
    try_it(draw_plan(seed, from));
}

TEST_CASE("an attempt without a number does not outlast a freeze",
          "[conflicts]") {
  auto from = everything();
  from.workloads = {"freezes"};
  for (uint64_t seed = 1; seed <= 12; ++seed)
    try_it(draw_plan(seed, from));
}

TEST_CASE("a late extension does not shorten a lease", "[conflicts]") {
  auto from = everything();
  from.workloads = {"extensions"};
  for (uint64_t seed = 1; seed <= 12; ++seed)
    try_it(draw_plan(seed, from));
}

// The same ones each time, so that a failure is the change's; as many fresh
// ones as QUEEN_TEST_SEEDS says.
TEST_CASE("many seeds, with everything that can go wrong", "[seeds]") {
  auto fresh = std::getenv("QUEEN_TEST_SEEDS");
  auto count = fresh ? std::strtoull(fresh, nullptr, 10) : 500;
  uint64_t first = fresh ? std::random_device{}() : 1;
  for (auto seed = first; seed < first + count; ++seed)
    try_it(draw_plan(seed, everything()));
}

} // namespace sim_test
