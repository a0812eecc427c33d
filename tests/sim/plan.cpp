// The plan of a simulation run: drawn from the seed, shrunk while it still
// fails, and printed.

#include "tests/sim/run.hpp"
#include "tests/sim/workloads/workload.hpp"

#include <algorithm>

namespace queen::sim {

namespace {

// Faults start within one of these periods, usually while clients are busy.
constexpr int64_t trouble_us[] = {2 * second, 4 * second, 8 * second};
// Small limits make consumer groups evict partitions and scan for them.
constexpr uint32_t candidate_limits[] = {4, 16, 0, 0};
// One seed in so many runs a given extra workload.
constexpr uint64_t extra_one_in = 16;

void draw_modes(std::mt19937_64& random, const choice& options, plan& out) {
  const auto uses = [&](const char* mode, uint64_t one_in) {
    const bool drawn = random() % one_in == 0;
    return options.modes ? options.modes->contains(mode) : drawn;
  };
  const auto switch_one_in = 32U << random() % 5;
  out.schedule.priorities = uses("priorities", 2);
  out.schedule.switch_one_in = uses("switches", 2) ? switch_one_in : 0;
  out.small_limits = uses("limits", 2);
  // The simulated network needs longer for large messages than the check
  // allows.
  out.checks_liveness = uses("liveness", 3) && !out.large;
}

std::string modes_of(const plan& p) {
  const auto list = std::string{p.schedule.priorities ? ",priorities" : ""} +
                    (p.schedule.switch_one_in != 0 ? ",switches" : "") +
                    (p.small_limits ? ",limits" : "") +
                    (p.checks_liveness ? ",liveness" : "");
  return list.empty() ? "none" : list.substr(1);
}

} // namespace

const std::vector<std::string>& mode_names() {
  static const std::vector<std::string> names{"none", "priorities", "switches",
                                              "limits", "liveness"};
  return names;
}

bool plan::has(const char* workload) const {
  return std::count(workloads.begin(), workloads.end(), workload) != 0;
}

// Every random number is drawn whether or not it is used, so that a
// command-line override changes nothing else.
plan draw_plan(uint64_t seed, const choice& options) {
  std::mt19937_64 random{seed * 0x9e3779b97f4a7c15 + 1};
  plan out;
  out.seed = seed;
  out.nodes = 1 + static_cast<uint32_t>(random() % 5);
  out.groups = random() % 3 == 0 ? 2 : 1;
  out.calls = options.calls;
  auto& names = workload_names();
  auto first = random() % names.size(), second = random() % names.size();
  out.workloads = {names[first]};
  if (random() % 2 && second != first)
    out.workloads.push_back(names[second]);
  auto fault_count = static_cast<uint32_t>(random() % 12);
  auto within = trouble_us[random() % std::size(trouble_us)];
  out.faults = draw_faults(random(), options.faults, within, fault_count);
  out.long_leases = random() % 2;
  out.occupied = random() % 8 == 0;
  auto begins = random() % 16;
  auto cleans_up = random() % 16;
  out.large = random() % 8 == 0;
  auto mixed = random() % 4, older = random();
  out.raises_format = random() % 2;
  if (mixed == 0)
    out.released = older;
  auto one_down = random() % 2, which = random();
  out.watches_idle = random() % 8 == 0;
  out.candidates_max = candidate_limits[random() % std::size(candidate_limits)];
  auto& extras = extra_workload_names();
  if (auto extra = random() % extra_one_in; extra < extras.size())
    out.workloads = {names[first], extras[extra]};
  draw_modes(random, options, out);
  if (options.nodes)
    out.nodes = options.nodes;
  if (!options.workloads.empty())
    out.workloads = options.workloads;
  // These need a format level that an older or a rejected node would prevent.
  const bool needs_level =
    out.has("encryption") || out.has("attempts") || out.has("freezes") ||
    out.has("extensions") ||
    std::any_of(extras.begin(), extras.end(),
                [&](auto& name) { return out.has(name.c_str()); });
  if (needs_level)
    out.released = 0;
  // Replacing a disk is one failure too many in clusters of up to two nodes, or
  // while members are being removed.
  bool spare = out.nodes > 2 && !out.has("members");
  // Simulated minutes are cheap on a single node. The week for which
  // `encryption` leaves its traces is not.
  out.cleans_up =
    cleans_up < (out.nodes == 1 ? 8 : 1) && !out.has("encryption");
  if (out.nodes > 2 && begins < 2)
    out.begins = begins && !out.has("members") && !needs_level
                   ? beginning::foreign
                   : beginning::grown;
  // An archive needs a cluster id, is checked from the first entry on, and is
  // never idle.
  if (out.has("archive")) {
    out.released = 0;
    out.begins = beginning::empty;
    out.watches_idle = out.cleans_up = false;
  }
  spare = spare && out.begins == beginning::empty;
  if (out.begins == beginning::foreign)
    out.released = 0; // an older version has no identity
  // A node that began alone in this version has a level that older ones cannot
  // join.
  if (out.begins == beginning::grown && out.released != 0)
    out.released |= uint64_t{1} << 1;
  bool wiped = false;
  std::erase_if(out.faults, [&](auto& f) {
    // The foreign disk already counts as a lost one.
    if (f.what == fault_kind::damage)
      return out.begins == beginning::foreign;
    return f.what == fault_kind::wipe && (!spare || std::exchange(wiped, true));
  });
  // Acknowledged data is lost on one node at a time.
  const bool loses_data =
    wiped || std::any_of(out.faults.begin(), out.faults.end(),
                         [](auto& f) { return f.what == fault_kind::damage; });
  std::erase_if(out.faults, [&](auto& f) {
    return f.what == fault_kind::tail && (!spare || loses_data);
  });
  if (spare && !wiped && one_down)
    out.left_down.insert(1 + which % out.nodes);
  if (!options.only_faults.empty())
    std::erase_if(out.faults, [&](auto& f) {
      return options.only_faults.count(f.number) == 0;
    });
  return out;
}

// -- shrinking ----------------------------------------------------------------

plan shrink(plan failing, const std::function<void(const plan&)>& progress) {
  auto fails = [&](const plan& candidate) {
    if (run(candidate).wrong.empty())
      return false;
    failing = candidate;
    progress(failing);
    return true;
  };
  bool smaller = true;
  while (std::exchange(smaller, false)) {
    // Remove faults in chunks of decreasing size.
    for (auto piece = (failing.faults.size() + 1) / 2; piece > 0; piece /= 2)
      for (size_t from = 0; from < failing.faults.size();) {
        auto candidate = failing;
        auto begin = candidate.faults.begin() + static_cast<long>(from);
        auto size = std::min(piece, candidate.faults.size() - from);
        candidate.faults.erase(begin, begin + static_cast<long>(size));
        if (fails(candidate))
          smaller = true;
        else
          from += piece;
      }
    for (size_t n = 0;
         failing.workloads.size() > 1 && n < failing.workloads.size();) {
      auto candidate = failing;
      candidate.workloads.erase(candidate.workloads.begin() +
                                static_cast<long>(n));
      if (fails(candidate))
        smaller = true;
      else
        ++n;
    }
    for (auto part : {2, 4, 10}) {
      auto candidate = failing;
      candidate.calls -= candidate.calls / static_cast<uint32_t>(part);
      while (candidate.calls < failing.calls && fails(candidate)) {
        smaller = true;
        candidate.calls -= candidate.calls / static_cast<uint32_t>(part);
      }
    }
    auto candidate = failing;
    if (candidate.nodes > 1 && (--candidate.nodes, fails(candidate)))
      smaller = true;
  }
  return failing;
}

std::string command_of(const plan& p) {
  auto out = "--seed " + std::to_string(p.seed) + " --nodes " +
             std::to_string(p.nodes) + " --calls " + std::to_string(p.calls) +
             " --workload ";
  for (auto& w : p.workloads)
    out += (&w == &p.workloads.front() ? "" : ",") + w;
  out += " --modes " + modes_of(p) + " --only-faults 0";
  for (auto& f : p.faults)
    out += "," + std::to_string(f.number);
  return out;
}

std::string text_of(const plan& p) {
  auto out =
    "seed " + std::to_string(p.seed) + ": " + std::to_string(p.nodes) +
    (p.nodes == 1 ? " node, " : " nodes, ") + std::to_string(p.groups) +
    (p.groups == 1 ? " group, " : " groups, ") +
    (p.begins == beginning::grown     ? "grown from one, "
     : p.begins == beginning::foreign ? "with foreign data, "
                                      : "") +
    (p.cleans_up ? "all deleted in the end, " : "") +
    (p.large ? "large messages, " : "") +
    (p.released ? "mixed versions, " : "") +
    (p.occupied ? "files of others, " : "") +
    (p.candidates_max ? std::to_string(p.candidates_max) + " candidates, "
                      : "") +
    (p.long_leases ? "long leases, " : "") + std::to_string(p.calls) +
    " calls of";
  for (auto& w : p.workloads)
    out += " " + w;
  for (auto node : p.left_down)
    out += "\n  node " + std::to_string(node) + " stays down";
  for (auto& f : p.faults)
    out += "\n  fault " + std::to_string(f.number) + ": " + text_of(f, p.nodes);
  return out;
}

} // namespace queen::sim
