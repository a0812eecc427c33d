// Every workload there is; workloads.cpp gives them names.

#pragma once

#include "tests/sim/workloads/workload.hpp"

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

} // namespace queen::sim
