// One run of the simulator: a cluster, what its clients do, and what goes
// wrong. The plan is all that a run depends on.

#pragma once

#include "tests/sim/faults.hpp"
#include "tests/sim/schedule_policy.hpp"
#include "tests/sim/workloads/workloads.hpp"

namespace queen::sim {

/// The kind of a run. All but the first draw their own cluster and incidents
/// from the seed, and ignore the rest of the plan.
enum class scenario : uint8_t { workloads, gray, archives, disasters };

struct plan {
  uint64_t seed = 1;
  scenario kind = scenario::workloads;
  uint32_t nodes = 3;
  uint32_t groups = 1;
  std::vector<std::string> workloads; // by name
  uint32_t calls = 200;               // that each workload makes, roughly
  /// Leases outlast the run, and no worker dies: what nobody holds is seen.
  bool long_leases = false;
  beginning begins = beginning::empty;
  format_level old_level = first_level; // of beginning::old_data
  /// The nodes' directories have files of others.
  bool occupied = false;
  /// In the end everything is deleted, and twenty minutes pass.
  bool cleans_up = false;
  /// In the end pops wait at empty queues, and the work for that is counted.
  bool watches_idle = false;
  /// Messages have up to 64 KiB.
  bool large = false;
  /// Partitions that a consumer group keeps in memory; 0: the default.
  uint32_t candidates_max = 0;
  /// A bit for each node that runs the previous release until its first
  /// restart.
  uint64_t previous_release = 0;
  /// From this time after the start of the faults, an operator keeps requesting
  /// the newest format level.
  std::optional<int64_t> raises_format_at;
  /// A minority that does not come back before the clients have gone home.
  std::set<raft::node_id> left_down;
  std::vector<fault> faults;
  schedule_modes schedule;
  /// After the faults, clients work on and are stopped several times: see
  /// liveness.hpp.
  bool checks_liveness = false;
  /// Slices and in-memory tables have random sizes, down to 1.
  bool small_limits = false;
  uint64_t steps_max = 20'000'000;
  sabotage broken = sabotage::none;

  /// Whether one of its workloads has this need.
  bool needs(need required) const;
};

struct report {
  complaints wrong;
  uint64_t steps = 0;
  uint64_t trace = 0; // the same for the same run
  int64_t virtual_us = 0;
  size_t calls = 0;
  std::vector<size_t> actors; // of each node, when nobody asks anything
};

/// What the command line leaves open is drawn from the seed.
struct choice {
  /// The other members apply only to `scenario::workloads`.
  std::optional<scenario> kind;
  uint32_t nodes = 0;                 // 0: one to five
  std::vector<std::string> workloads; // empty: one or two of all
  std::set<fault_kind> faults;        // to draw from
  std::set<uint32_t> only_faults;     // by number; empty: all that are drawn
  uint32_t calls = 200;
  /// Exactly these of `mode_names`.
  std::optional<std::set<std::string>> modes;
};

/// In the order of `scenario`.
const std::vector<std::string>& scenario_names();
const std::vector<std::string>& mode_names();
plan draw_plan(uint64_t seed, const choice& from);

/// The names of its scenario, workloads and modes.
std::vector<std::string> coverage_of(const plan& drawn);
/// Every name that `coverage_of` can return.
std::vector<std::string> full_coverage();

/// `trace` gets a line a message.
report run(const plan& what, std::ostream* trace = nullptr);

/// The least that still fails: without faults, workloads, calls and nodes that
/// it does not take.
plan shrink(plan failing, const std::function<void(const plan&)>& progress);

/// For people: everything that is in it.
std::string text_of(const plan& what);
/// The arguments of queen_sim that repeat it, beside those that chose its
/// faults.
std::string command_of(const plan& what);

} // namespace queen::sim
