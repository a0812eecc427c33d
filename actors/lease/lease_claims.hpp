// A lease's decisions on a claim, in order: whether to decline it at once, what
// to read, and what to grant of the messages that were read.

#pragma once

#include "actors/lease/partition_lease.hpp"

namespace queen::actors {

/// For a lease that is not reserved. None: the claim goes on.
std::optional<claim_outcome> reason_to_decline(const partition_lease& lease,
                                               const claim& request);

/// The effects that dead-letter a message whose deliveries have all expired.
/// Empty if there is none.
std::vector<domain::effect>
dead_letter_if_exhausted(const partition_lease& lease,
                         const domain::queue_options& options);

struct claim_read {
  batch_request request;
  domain::offset_t start = 0; // the lowest offset that the claim may take
  std::optional<domain::partition_row> row; // if it had to be read for that
};
/// None: the partition has no message for the group.
std::optional<claim_read> plan_claim_read(partition_lease& lease,
                                          const claim& request);

/// The caller must reserve the lease if the reply has effects. With
/// `claim_again`, it must also propose them before it replies.
claim_reply decide_claim(partition_lease& lease, const claim& request,
                         const batch_read& read, domain::offset_t start);

} // namespace queen::actors
