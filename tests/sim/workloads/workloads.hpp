// Every workload, with what it needs from a plan.

#pragma once

#include "tests/sim/workloads/workload.hpp"

#include <span>

namespace queen::sim {

using workload_maker = std::unique_ptr<workload>(world& in,
                                                 const workload_options& what);

workload_maker registers, counters, claims, many_keys, log_readers, retries,
  queues, dead_letters, timers, locks, pipeline, tenants, members, turnover,
  waiters, rushes, subscribers, many, restarts, acks, starts, expiry, retention,
  filters, recurring, watches, backups, archives, encryption, keyed, changes,
  inspections, deadlines, step_batches, jobs, flow_policies, cancellations,
  deletions, trims, sweeps, hot_keys, hot_leases, busy_leases, repeated_pops,
  abandoned_attempts, late_attempts, frozen_attempts, late_extensions;

/// What a plan must provide or leave out for a workload's checks to hold.
enum class need : uint8_t {
  /// Members leave the cluster, so no other node may be lost or left down.
  changing_members,
  /// Followers catch up from the log, never from a snapshot.
  whole_log,
  /// Two nodes archive, from the first entry on. The cluster is never idle.
  archive,
  /// No node has another cluster's data.
  every_node,
  /// No disk is replaced.
  lasting_disks,
  /// The run does not wait for all rows to expire.
  lasting_rows
};

struct workload_type {
  std::string name; // as on the command line
  workload_maker* make;
  std::set<need> needs = {};
};

std::span<const workload_type> workload_types();
/// The types from which a plan draws its first workload. Each tolerates any
/// other workload beside it.
std::span<const workload_type> general_workload_types();
/// These load or control the whole cluster, so a plan draws at most one.
std::span<const workload_type> exclusive_workload_types();
/// Precondition: a type has that name.
const workload_type& workload_type_named(std::string_view name);

} // namespace queen::sim
