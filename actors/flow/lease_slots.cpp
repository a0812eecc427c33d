#include "actors/flow/lease_slots.hpp"

namespace queen::actors {

using domain::partition_id;
using domain::time_us;

void lease_slots::hold(partition_id partition, const domain::uuid& lease,
                       time_us until) {
  release(partition);
  slots_.emplace(partition, slot{lease, until});
  expiries_.emplace(until, partition);
}

void lease_slots::release(partition_id partition) {
  if (const auto held = slots_.extract(partition)) {
    expiries_.erase({held.mapped().until, partition});
    probing_.erase(partition);
  }
}

domain::uuid lease_slots::lease_of(partition_id partition) const {
  const auto found = slots_.find(partition);
  return found == slots_.end() ? domain::uuid{} : found->second.lease;
}

std::vector<partition_id> lease_slots::take_probes(time_us now) {
  std::vector<partition_id> due;
  while (probing_.size() < probes_max && !expiries_.empty() &&
         expiries_.begin()->first <= now) {
    due.push_back(expiries_.begin()->second);
    probing_.insert(due.back());
    expiries_.erase(expiries_.begin());
  }
  return due;
}

time_us lease_slots::next_probe_at() const {
  return expiries_.empty() || probing_.size() >= probes_max
           ? 0
           : expiries_.begin()->first;
}

} // namespace queen::actors
