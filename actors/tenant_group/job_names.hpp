// The partitions of messages in unordered queues. Pure.

#pragma once

#include "actors/domain/vote.hpp"
#include "actors/tenant_group/queue_table.hpp"

namespace queen::actors {

/// A copy in which every push to an unordered queue names a partition of its
/// own, or null if there is no such push.
transaction_ptr with_job_partitions(const domain::transaction& command,
                                    queue_table& queues);

/// The first timer whose message's partition would have too long a name.
std::optional<uint32_t> find_overlong_timer(const domain::transaction& command,
                                            queue_table& queues);

} // namespace queen::actors
