// Reads the messages of a claim: from the partition's actor if the claim has
// one, by a direct call if possible, and otherwise from the store. Use only
// inside the lease's activation.

#pragma once

#include "actors/lease/lease_claims.hpp"

namespace queen::actors {

/// None: the lease receives the result as a message.
std::optional<batch_read> read_for_claim(lease_actor::pointer self,
                                         const dispatch_table_ptr& table,
                                         const partition_lease& lease,
                                         pinned<reader_actor> partition,
                                         claim_read&& plan);

} // namespace queen::actors
