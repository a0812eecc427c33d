#include "tests/sim/workloads/workloads.hpp"

#include "config/ensure.hpp"

#include <algorithm>

namespace queen::sim {

namespace {

using enum need;

const std::vector<workload_type> general_types{
  {"pipeline", pipeline},
  {"queue", queues},
  {"log", log_readers},
  {"retries", retries},
  {"register", registers},
  {"counter", counters},
  {"claim", claims},
  {"many-keys", many_keys},
  {"timers", timers},
  {"dead-letters", dead_letters},
  {"locks", locks},
  {"tenants", tenants},
  {"members", members, {changing_members, every_node}},
  {"turnover", turnover},
  {"waiters", waiters},
  {"rush", rushes},
  {"subscribers", subscribers},
  {"many", many},
  {"restarts", restarts, {whole_log}},
  {"acks", acks},
  {"starts", starts},
  {"expiry", expiry},
  {"retention", retention},
  {"filters", filters},
  {"recurring", recurring},
  {"watches", watches},
  {"keyed", keyed},
  {"changes", changes},
  {"looks", inspections},
  {"deadlines", deadlines},
  {"steps", step_batches},
};

const std::vector<workload_type> exclusive_types{
  {"jobs", jobs},
  {"flow", flow_policies},
  {"cancels", cancellations},
  {"deletions", deletions},
  {"trims", trims},
  {"named-pops", repeated_pops},
  {"sweeps", sweeps},
  {"hot-keys", hot_keys},
  {"hot-leases", hot_leases},
  {"busy-leases", busy_leases},
  {"extensions", late_extensions},
  // Their clients keep to one node.
  {"late-attempts", late_attempts, {every_node}},
  {"attempts", abandoned_attempts, {every_node}},
  {"freezes", frozen_attempts, {every_node}},
  // A backup is on its node's disk.
  {"backups", backups, {lasting_disks}},
  {"archive", archives, {archive, lasting_rows}},
  // Every member must announce its keys, and the traces last for a week.
  {"encryption", encryption, {every_node, lasting_rows}},
};

} // namespace

std::span<const workload_type> workload_types() {
  static const auto types = [] {
    auto out = general_types;
    out.append_range(exclusive_types);
    return out;
  }();
  return types;
}

std::span<const workload_type> general_workload_types() {
  return general_types;
}

std::span<const workload_type> exclusive_workload_types() {
  return exclusive_types;
}

const workload_type& workload_type_named(std::string_view name) {
  const auto types = workload_types();
  const auto found = std::ranges::find(types, name, &workload_type::name);
  ENSURE(found != types.end());
  return *found;
}

} // namespace queen::sim
