#include "tests/sim/holders.hpp"

#include "actors/domain/rows.hpp"
#include "tests/sim/machine.hpp"
#include "tests/sim/world.hpp"

namespace queen::sim {

namespace {

// A client that has just gone is heard of, and the lease ends by an entry.
constexpr int64_t hand_back_us = second;
// Nodes notice the silence of another that lost its power after two seconds.
constexpr int64_t notice_us = 3 * second;

/// How long the pop's lease on a partition still lives; 0, when it does not.
int64_t rest_of(const persistence::store& from, std::string_view lease_key,
                const domain::lease_row& row, int64_t leader_now) {
  domain::uuid lease;
  domain::partition_id partition = 0;
  if (!domain::key::parse_lease(lease_key, lease, partition))
    return 0;
  auto bytes = from.get(domain::key::cursor(row.queue, row.group, partition));
  if (!bytes)
    return 0;
  auto cursor = domain::decode_cursor(*bytes);
  return cursor && cursor->lease_id == lease
           ? std::max<int64_t>(0, cursor->expires_at - leader_now)
           : 0;
}

/// What was granted before a node's silence was noticed may have been on its
/// way there. When that was can be told of a pop that named its lease's length.
bool may_be_on_its_way(const abandoned_pop& from, const domain::pop& pop,
                       int64_t lease_ends) {
  return from.node_died &&
         (!pop.lease_seconds ||
          lease_ends - *pop.lease_seconds * second < from.at + notice_us);
}

} // namespace

complaints check_holders(world& in) {
  complaints out;
  for (auto& a : in.abandoned_pops()) {
    auto group = in.group_of(*a.what);
    auto leader = in.leader_of(group);
    if (!leader || in.now_us() < a.at + hand_back_us)
      continue;
    auto& pop = std::get<domain::pop>(*a.what);
    auto& store = leader->node()->store(group);
    auto prefix = domain::key::leases_of(pop.request_id);
    auto rows = store.scan(prefix, domain::key::prefix_end(prefix));
    for (rows->seek(prefix); rows->valid(); rows->next()) {
      auto row = domain::decode_lease(rows->value());
      if (!row)
        continue;
      auto rest = rest_of(store, rows->key(), *row, leader->time_of(group));
      if (rest == 0 || may_be_on_its_way(a, pop, in.now_us() + rest))
        continue;
      out.push_back(
        "nobody holds the lease " + to_string(pop.request_id) + " of group " +
        pop.group + ", which lives for " + std::to_string(rest) +
        " us: " + (a.node_died ? "its node died at " : "its client went at ") +
        std::to_string(a.at));
    }
  }
  return out;
}

} // namespace queen::sim
