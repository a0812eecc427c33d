// Finds the partitions that a transaction's required leases hold, so that their
// leases vote on the call and cannot change hands before it has applied.

#pragma once

#include "actors/domain/rows.hpp"
#include "persistence/store.hpp"

#include <vector>

namespace queen::actors {

/// The required leases that no ack of the call is fenced by. The others need no
/// lookup: their acks fail the call unless they are live.
std::vector<domain::uuid> leases_to_find(const domain::transaction& call);

struct leased_partition {
  domain::queue_id queue = 0;
  domain::partition_id partition = 0;
  std::string group;
};

/// Where committed rows have the tenant's lease. It may have expired since.
std::vector<leased_partition>
partitions_of_lease(const persistence::store& store, const domain::uuid& tenant,
                    const domain::uuid& lease);

} // namespace queen::actors
