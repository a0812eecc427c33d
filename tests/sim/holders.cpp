#include "tests/sim/holders.hpp"

#include "actors/domain/operations.hpp"
#include "actors/domain/rows.hpp"
#include "actors/query/queries.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/world.hpp"

namespace queen::sim {

namespace {

// Time to notice a disconnect and to commit the entry that releases the lease.
constexpr int64_t release_us = second;
// Nodes detect a peer's power loss after two seconds of silence.
constexpr int64_t notice_us = 3 * second;

/// The remaining time of the pop's lease on a partition; 0 if it has ended.
int64_t remaining_us(const persistence::store& store,
                     std::string_view lease_key, const domain::lease_row& row,
                     int64_t leader_now) {
  domain::uuid lease;
  domain::partition_id partition = 0;
  if (!domain::key::parse_lease(lease_key, lease, partition))
    return 0;
  auto bytes = store.get(domain::key::cursor(row.queue, row.group, partition));
  if (!bytes)
    return 0;
  auto cursor = domain::decode_cursor(*bytes);
  return cursor && cursor->lease_id == lease
           ? std::max<int64_t>(0, cursor->expires_at - leader_now)
           : 0;
}

/// A lease granted before the node's death was detected may have been in flight
/// to it. The grant time is known only if the pop specified the lease duration.
bool may_be_in_flight(const abandoned_pop& abandoned, const domain::pop& pop,
                      int64_t lease_ends) {
  return abandoned.node_died &&
         (!pop.lease_seconds ||
          lease_ends - *pop.lease_seconds * second < abandoned.at + notice_us);
}

} // namespace

complaints check_holders(world& cluster) {
  complaints out;
  for (auto& abandoned : cluster.abandoned_pops()) {
    auto group = cluster.group_of(*abandoned.command);
    auto leader = cluster.leader_of(group);
    if (!leader || cluster.now_us() < abandoned.at + release_us)
      continue;
    auto& pop = *domain::pop_of(*abandoned.command);
    auto& store = leader->node()->store(group);
    // A repeat of a named pop may have taken the lease over.
    if (!pop.name.nil() && actors::queries::find_stored_result(
                             store, leader->time_of(group), pop.request_id, 0))
      continue;
    // After a blackout with a wrong wall clock, the cluster clock may not count
    // the downtime. A lease then ends later without having been granted later.
    const auto late_us = std::max<int64_t>(0, -leader->clock_error_us(group));
    auto prefix = domain::key::leases_of(pop.request_id);
    auto rows = store.scan(prefix, domain::key::prefix_end(prefix));
    for (rows->seek(prefix); rows->valid(); rows->next()) {
      auto row = domain::decode_lease(rows->value());
      if (!row)
        continue;
      auto remaining =
        remaining_us(store, rows->key(), *row, leader->time_of(group));
      if (remaining == 0 ||
          may_be_in_flight(abandoned, pop,
                           cluster.now_us() + remaining - late_us))
        continue;
      out.push_back(
        "nobody holds the lease " + to_string(pop.request_id) + " of group " +
        pop.group + ", which lives for " + std::to_string(remaining) + " us: " +
        (abandoned.node_died ? "its node died at " : "its client went at ") +
        std::to_string(abandoned.at));
    }
  }
  return out;
}

} // namespace queen::sim
