// The leases of a consumer group that count against its concurrency. Time alone
// frees none of them, because an extension may be in flight: when one is due to
// expire, its lease actor is asked. Pure.

#pragma once

#include "actors/domain/ids.hpp"

#include <set>
#include <unordered_map>
#include <vector>

namespace queen::actors {

class lease_slots {
public:
  static constexpr size_t probes_max = 256; // in flight

  void hold(domain::partition_id partition, const domain::uuid& lease,
            domain::time_us until);
  void release(domain::partition_id partition);
  /// Nil if the partition has no slot.
  domain::uuid lease_of(domain::partition_id partition) const;

  /// The partitions whose leases must be asked now.
  std::vector<domain::partition_id> take_probes(domain::time_us now);
  /// Whether a reply about this partition is still of interest.
  bool is_probing(domain::partition_id partition) const {
    return probing_.contains(partition);
  }
  /// Whether every slot is known to be held at `now`.
  bool is_certain(domain::time_us now) const {
    return probing_.empty() &&
           (expiries_.empty() || expiries_.begin()->first > now);
  }
  /// When `take_probes` has more; 0: not before a reply or a new lease.
  domain::time_us next_probe_at() const;

private:
  struct slot {
    domain::uuid lease;
    domain::time_us until = 0;
  };

  std::unordered_map<domain::partition_id, slot> slots_;
  // Each slot is in one of these.
  std::set<std::pair<domain::time_us, domain::partition_id>> expiries_;
  std::set<domain::partition_id> probing_;
};

} // namespace queen::actors
