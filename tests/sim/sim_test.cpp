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

TEST_CASE("what seeds have shown once") {
  struct shown {
    uint64_t seed;
    std::vector<std::string> workloads; // as the seed said then
    std::set<fault_kind> faults;        // empty: all that there were then
  };
  using enum fault_kind;
  auto all = {
    // A pop that had found something was looked at again, and committed twice.
    shown{2, {"queue"}, {}},
    // A late push brought a deleted queue back to life, under an id that nobody
    // looked at any more.
    shown{2, {"turnover"}, {}},
    // That id was planned again for another queue: pushes to it went nowhere.
    shown{105695, {"turnover", "retries"}, {}},
    // Calls went round between a tenant group and a raft that had stepped down.
    shown{190, {"turnover"}, {}},
    // A leader that hands over refuses entries which its actors had planned
    // with already.
    shown{3, {"claim", "counter"}, {kill, cut, pause, loss}},
    // What a failed transaction had reserved was reserved for ever.
    shown{6, {"dead-letters", "members"}, {fail}},
    // A group that waited for its subscription woke itself without a pause.
    shown{90, {"turnover"}, {kill, cut, loss}},
    // A read of what was only planned was answered after another leader had put
    // something else in its place.
    shown{105176, {"many-keys"}, {}},
    shown{106005, {"many-keys", "turnover"}, {}},
    // The refusal of a leader that was cut off came after its successor had
    // carried the call out.
    shown{39, {"pipeline", "claim"}, {kill, cut, pause}},
    // Who deleted a queue that was being deleted was told so too early.
    shown{662, {"turnover"}, {}},
    shown{1406, {"turnover"}, {}},
    // What an old leader goes on sending was taken for a successor's log.
    shown{304488, {"pipeline", "queue"}, {}},
    // A pop that waited for the first message of a new queue missed it, when it
    // came while that was being written.
    shown{45, {"waiters"}, {crowd}},
    shown{276, {"waiters", "pipeline"}, {crowd}},
    // A claim of a consumer group that had failed was taken for its
    // successor's, and its partition stayed leased to nobody.
    shown{2661, {"dead-letters"}, {}},
    // One that waited began anew with each new leader.
    shown{636, {"waiters", "members"}, {}},
    // A copy of the store went over the link of a node that had left.
    shown{107474, {"many-keys", "members"}, {}},
  };
  for (auto& s : all) {
    auto from = everything();
    from.workloads = s.workloads;
    std::erase_if(from.faults, [](auto kind) { return kind >= depose; });
    from.modes.emplace();
    if (!s.faults.empty())
      from.faults = s.faults;
    try_it(draw_plan(s.seed, from));
  }
  // A node with another cluster's log was started until it compared nothing.
  try_it(draw_plan(990513, everything()));
  // A node with a torn log waited for one with another cluster's data.
  try_it(draw_plan(8004601, everything()));
  // A follower applied several slices of background work without yielding.
  try_it(draw_plan(63228001628, everything()));
  // A node kept half a copy of a dead leader's store, and refused the next
  // one's.
  auto many = everything();
  many.workloads = {"many"};
  try_it(draw_plan(482, many));
}

TEST_CASE("the checks accept correct runs at the edge of the fault model") {
  // A lease in flight to a dead node outlives a blackout with a wrong clock.
  try_it(draw_plan(4958, everything()));
  // Two faults choose the log tail of a node that is down.
  try_it(draw_plan(8431, everything()));
  // A founding member loses its first write, and another node stays down.
  try_it(draw_plan(11959, everything()));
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
