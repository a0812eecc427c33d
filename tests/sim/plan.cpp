// The plan of a simulation run: drawn from the seed, shrunk while it still
// fails, and printed.

#include "tests/sim/run.hpp"

#include <algorithm>
#include <ranges>

namespace queen::sim {

namespace {

// Faults start within one of these periods, usually while clients are busy.
constexpr int64_t trouble_us[] = {2 * second, 4 * second, 8 * second};
// Small limits make consumer groups evict partitions and scan for them.
constexpr uint32_t candidate_limits[] = {4, 16, 0, 0};
// Each scenario but the first gets one seed in so many.
constexpr uint64_t scenario_one_in = 20;
constexpr uint32_t drawn_faults_max = 11;

scenario draw_scenario(std::mt19937_64& random) {
  const auto number = random() % scenario_one_in;
  return number < scenario_names().size() ? static_cast<scenario>(number)
                                          : scenario::workloads;
}

std::vector<std::string> draw_workloads(std::mt19937_64& random) {
  const auto any_of = [&](std::span<const workload_type> types) {
    return types[random() % types.size()].name;
  };
  const auto first = any_of(general_workload_types());
  const auto general = any_of(general_workload_types());
  const auto exclusive = any_of(exclusive_workload_types());
  const auto number = random() % 8;
  if (number > 1)
    return {first, exclusive};
  if (number == 1 && general != first)
    return {first, general};
  return {first};
}

beginning draw_beginning(std::mt19937_64& random, const plan& drawn) {
  const auto number = random() % 16;
  if (number > 1 || drawn.nodes < 3 || drawn.needs(need::archive))
    return beginning::empty;
  return number == 0 || drawn.needs(need::every_node) ? beginning::grown
                                                      : beginning::foreign;
}

// The cluster is founded with nodes of the previous release. Most plans then
// restart each of them, among the other faults.
void draw_upgrade(std::mt19937_64 random, const choice& options,
                  int64_t within_us, plan& out) {
  const auto some_nodes = random();
  const auto one_node = 1 + random() % out.nodes;
  out.previous_release = random() % 2 ? ~uint64_t{0} : some_nodes;
  // A node that began alone at the newest level could not be joined by these.
  out.previous_release |= uint64_t{1}
                          << (out.begins == beginning::grown ? 1 : one_node);
  const auto raise_at =
    static_cast<int64_t>(random() % static_cast<uint64_t>(within_us));
  if (random() % 3 != 0)
    out.raises_format_at = raise_at;
  if (random() % 4 == 0 || !options.faults.contains(fault_kind::stop))
    return;
  for (auto restart :
       draw_faults(random(), {fault_kind::stop}, within_us, out.nodes)) {
    const auto node = restart.number;
    restart.number += drawn_faults_max;
    restart.detail = node - 1;
    if (out.previous_release >> node & 1)
      out.faults.push_back(restart);
  }
}

void draw_modes(std::mt19937_64& random, const choice& options,
                int64_t within_us, plan& out) {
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
  out.old_level = static_cast<format_level>(
    first_level + random() % (serving_level - first_level));
  if (uses("old-data", 8) && out.begins == beginning::empty &&
      !out.needs(need::archive))
    out.begins = beginning::old_data;
  // With foreign data, every node has restarted before the run begins.
  const std::mt19937_64 upgrade_random{random()};
  if (uses("upgrade", 4) && out.begins != beginning::foreign)
    draw_upgrade(upgrade_random, options, within_us, out);
}

// Removes the faults that, together, could lose a majority, and decides whether
// a node may stay down.
void limit_losses(std::mt19937_64& random, plan& out) {
  // Replacing a disk is one failure too many in clusters of up to two nodes, or
  // while members are being removed.
  const bool spare = out.nodes > 2 && !out.needs(need::changing_members) &&
                     out.begins == beginning::empty;
  const bool may_wipe = spare && !out.needs(need::lasting_disks);
  bool wiped = false;
  std::erase_if(out.faults, [&](auto& f) {
    // The foreign disk already counts as a lost one.
    if (f.what == fault_kind::damage)
      return out.begins == beginning::foreign;
    return f.what == fault_kind::wipe &&
           (!may_wipe || std::exchange(wiped, true));
  });
  // Acknowledged data is lost on one node at a time.
  const bool loses_data =
    wiped ||
    std::ranges::contains(out.faults, fault_kind::damage, &fault::what);
  std::erase_if(out.faults, [&](auto& f) {
    return f.what == fault_kind::tail && (!spare || loses_data);
  });
  const auto node = 1 + random() % out.nodes;
  if (random() % 2 && spare && !wiped)
    out.left_down.insert(node);
}

std::vector<std::string> modes_of(const plan& p) {
  const bool is_used[] = {
    p.schedule.priorities,   p.schedule.switch_one_in != 0,
    p.small_limits,          p.checks_liveness,
    p.previous_release != 0, p.begins == beginning::old_data};
  std::vector<std::string> out;
  for (const auto& [name, used] : std::views::zip(mode_names(), is_used))
    if (used)
      out.push_back(name);
  return out;
}

std::string comma_list(const std::vector<std::string>& names) {
  return names.empty() ? "none"
                       : names | std::views::join_with(',') |
                           std::ranges::to<std::string>();
}

const std::string& scenario_name(const plan& p) {
  return scenario_names()[std::to_underlying(p.kind)];
}

} // namespace

const std::vector<std::string>& scenario_names() {
  static const std::vector<std::string> names{"workloads", "gray", "archives",
                                              "disasters"};
  return names;
}

const std::vector<std::string>& mode_names() {
  static const std::vector<std::string> names{
    "priorities", "switches", "limits", "liveness", "upgrade", "old-data"};
  return names;
}

bool plan::needs(need required) const {
  return std::ranges::any_of(workloads, [required](const auto& name) {
    return workload_type_named(name).needs.contains(required);
  });
}

// Every random number is drawn whether or not it is used, so that a
// command-line override changes nothing else.
plan draw_plan(uint64_t seed, const choice& options) {
  std::mt19937_64 random{seed * 0x9e3779b97f4a7c15 + 1};
  plan out;
  out.seed = seed;
  out.kind = options.kind.value_or(draw_scenario(random));
  if (out.kind != scenario::workloads)
    return out;
  out.nodes = 1 + static_cast<uint32_t>(random() % 5);
  if (options.nodes)
    out.nodes = options.nodes;
  out.groups = random() % 3 == 0 ? 2 : 1;
  out.calls = options.calls;
  out.workloads = draw_workloads(random);
  if (!options.workloads.empty())
    out.workloads = options.workloads;
  const auto fault_count =
    static_cast<uint32_t>(random() % (drawn_faults_max + 1));
  const auto within_us = trouble_us[random() % std::size(trouble_us)];
  out.faults = draw_faults(random(), options.faults, within_us, fault_count);
  out.long_leases = random() % 2;
  out.occupied = random() % 8 == 0;
  out.large = random() % 8 == 0;
  out.begins = draw_beginning(random, out);
  // Simulated minutes are cheap on a single node.
  out.cleans_up =
    random() % 16 < (out.nodes == 1 ? 8 : 1) && !out.needs(need::lasting_rows);
  out.watches_idle = random() % 8 == 0 && !out.needs(need::archive);
  out.candidates_max = candidate_limits[random() % std::size(candidate_limits)];
  draw_modes(random, options, within_us, out);
  limit_losses(random, out);
  if (!options.only_faults.empty())
    std::erase_if(out.faults, [&](auto& f) {
      return !options.only_faults.contains(f.number);
    });
  return out;
}

std::vector<std::string> coverage_of(const plan& drawn) {
  std::vector<std::string> out{scenario_name(drawn)};
  out.append_range(modes_of(drawn));
  out.append_range(drawn.workloads);
  return out;
}

std::vector<std::string> full_coverage() {
  auto out = scenario_names();
  out.append_range(mode_names());
  for (const auto& type : workload_types())
    out.push_back(type.name);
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
  bool smaller = failing.kind == scenario::workloads;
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
  auto out = "--seed " + std::to_string(p.seed);
  if (p.kind != scenario::workloads)
    return out + " --" + scenario_name(p);
  out += " --nodes " + std::to_string(p.nodes) + " --calls " +
         std::to_string(p.calls) + " --workload " + comma_list(p.workloads) +
         " --modes " + comma_list(modes_of(p)) + " --only-faults 0";
  for (auto& f : p.faults)
    out += "," + std::to_string(f.number);
  return out;
}

std::string text_of(const plan& p) {
  if (p.kind != scenario::workloads)
    return "seed " + std::to_string(p.seed) + ": " + scenario_name(p);
  auto out =
    "seed " + std::to_string(p.seed) + ": " + std::to_string(p.nodes) +
    (p.nodes == 1 ? " node, " : " nodes, ") + std::to_string(p.groups) +
    (p.groups == 1 ? " group, " : " groups, ") +
    (p.begins == beginning::grown     ? "grown from one, "
     : p.begins == beginning::foreign ? "with foreign data, "
                                      : "") +
    (p.begins == beginning::old_data
       ? "with data of level " + std::to_string(p.old_level) + ", "
       : "") +
    (p.cleans_up ? "all deleted in the end, " : "") +
    (p.large ? "large messages, " : "") +
    (p.occupied ? "files of others, " : "") +
    (p.candidates_max ? std::to_string(p.candidates_max) + " candidates, "
                      : "") +
    (p.long_leases ? "long leases, " : "") + std::to_string(p.calls) +
    " calls of";
  for (auto& w : p.workloads)
    out += " " + w;
  for (raft::node_id node = 1; node <= p.nodes; ++node)
    if (p.previous_release >> node & 1)
      out += "\n  node " + std::to_string(node) +
             " starts with the previous release";
  if (p.raises_format_at)
    out += "\n  the newest level is requested from " +
           std::to_string(*p.raises_format_at) + " us on";
  for (auto node : p.left_down)
    out += "\n  node " + std::to_string(node) + " stays down";
  for (auto& f : p.faults)
    out += "\n  fault " + std::to_string(f.number) + ": " + text_of(f, p.nodes);
  return out;
}

} // namespace queen::sim
