// What a run is made of: drawn from its seed, made smaller while it fails, and
// told to people.

#include "tests/sim/run.hpp"
#include "tests/sim/workloads/workload.hpp"

#include <algorithm>

namespace queen::sim {

namespace {

// What goes wrong begins within so long: as a rule while clients are busy.
constexpr int64_t trouble_us[] = {2 * second, 4 * second, 8 * second};

} // namespace

bool plan::has(const char* workload) const {
  return std::count(workloads.begin(), workloads.end(), workload) != 0;
}

// Every number is drawn whether it is used or not: what the command line fixes
// changes nothing else.
plan draw_plan(uint64_t seed, const choice& from) {
  std::mt19937_64 chance{seed * 0x9e3779b97f4a7c15 + 1};
  plan out;
  out.seed = seed;
  out.nodes = 1 + static_cast<uint32_t>(chance() % 5);
  out.groups = chance() % 3 == 0 ? 2 : 1;
  out.calls = from.calls;
  auto& names = workload_names();
  auto first = chance() % names.size(), second = chance() % names.size();
  out.workloads = {names[first]};
  if (chance() % 2 && second != first)
    out.workloads.push_back(names[second]);
  auto how_many = static_cast<uint32_t>(chance() % 12);
  auto within = trouble_us[chance() % std::size(trouble_us)];
  out.faults = draw_faults(chance(), from.faults, within, how_many);
  out.long_leases = chance() % 2;
  out.occupied = chance() % 8 == 0;
  auto begins = chance() % 16;
  auto cleans_up = chance() % 16;
  out.large = chance() % 8 == 0;
  auto mixed = chance() % 4, older = chance();
  out.raises_format = chance() % 2;
  if (mixed == 0)
    out.released = older;
  auto one_down = chance() % 2, which = chance();
  out.watches_idle = chance() % 8 == 0;
  if (from.nodes)
    out.nodes = from.nodes;
  if (!from.workloads.empty())
    out.workloads = from.workloads;
  // A new disk is one failure too many where there are two more, or where
  // members go.
  bool spare = out.nodes > 2 && !out.has("members");
  // Minutes cost little where there is one node.
  out.cleans_up = cleans_up < (out.nodes == 1 ? 8 : 1);
  if (out.nodes > 2 && begins < 2)
    out.begins =
      begins && !out.has("members") ? beginning::foreign : beginning::grown;
  spare = spare && out.begins == beginning::empty;
  if (out.begins == beginning::foreign)
    out.released = 0; // an older version has no identity
  // A node that began alone in this version has a level that older ones cannot
  // join.
  if (out.begins == beginning::grown && out.released != 0)
    out.released |= uint64_t{1} << 1;
  bool wiped = false;
  std::erase_if(out.faults, [&](auto& f) {
    // The disk with the odd data is a lost one.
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
  if (!from.only_faults.empty())
    std::erase_if(out.faults, [&](auto& f) {
      return from.only_faults.count(f.number) == 0;
    });
  return out;
}

// -- shrinking ----------------------------------------------------------------

plan shrink(plan failing, const std::function<void(const plan&)>& progress) {
  auto fails = [&](const plan& less) {
    if (run(less).wrong.empty())
      return false;
    failing = less;
    progress(failing);
    return true;
  };
  bool smaller = true;
  while (std::exchange(smaller, false)) {
    // Faults, in pieces that get smaller.
    for (auto piece = (failing.faults.size() + 1) / 2; piece > 0; piece /= 2)
      for (size_t from = 0; from < failing.faults.size();) {
        auto less = failing;
        auto begin = less.faults.begin() + static_cast<long>(from);
        auto size = std::min(piece, less.faults.size() - from);
        less.faults.erase(begin, begin + static_cast<long>(size));
        if (fails(less))
          smaller = true;
        else
          from += piece;
      }
    for (size_t n = 0;
         failing.workloads.size() > 1 && n < failing.workloads.size();) {
      auto less = failing;
      less.workloads.erase(less.workloads.begin() + static_cast<long>(n));
      if (fails(less))
        smaller = true;
      else
        ++n;
    }
    for (auto part : {2, 4, 10}) {
      auto less = failing;
      less.calls -= less.calls / static_cast<uint32_t>(part);
      while (less.calls < failing.calls && fails(less)) {
        smaller = true;
        less.calls -= less.calls / static_cast<uint32_t>(part);
      }
    }
    auto less = failing;
    if (less.nodes > 1 && (--less.nodes, fails(less)))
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
  out += " --only-faults 0";
  for (auto& f : p.faults)
    out += "," + std::to_string(f.number);
  return out;
}

std::string text_of(const plan& p) {
  auto out = "seed " + std::to_string(p.seed) + ": " + std::to_string(p.nodes) +
             (p.nodes == 1 ? " node, " : " nodes, ") +
             std::to_string(p.groups) +
             (p.groups == 1 ? " group, " : " groups, ") +
             (p.begins == beginning::grown     ? "grown from one, "
              : p.begins == beginning::foreign ? "with foreign data, "
                                               : "") +
             (p.cleans_up ? "all deleted in the end, " : "") +
             (p.large ? "large messages, " : "") +
             (p.released ? "mixed versions, " : "") +
             (p.occupied ? "files of others, " : "") +
             (p.long_leases ? "long leases, " : "") + std::to_string(p.calls) +
             " calls of";
  for (auto& w : p.workloads)
    out += " " + w;
  for (auto who : p.left_down)
    out += "\n  node " + std::to_string(who) + " stays down";
  for (auto& f : p.faults)
    out += "\n  fault " + std::to_string(f.number) + ": " + text_of(f, p.nodes);
  return out;
}

} // namespace queen::sim
