// Decides `retentionEnabled` for a request that sets a retention time.

#pragma once

#include "actors/domain/queue_options.hpp"
#include "actors/domain/resources/queues.hpp"
#include "config/error.hpp"

namespace queen::actors {

/// The changes to apply after those of `request`, which by themselves turn
/// `stored` into `requested`. `stored` is null for a new queue. A new or
/// changed time turns retention on, and clears another time that was off unless
/// the request names it. Errors: bad_option, if the request changes a stored
/// time and also says that retention is off.
result<std::vector<domain::option_change>>
implied_retention_changes(const domain::configure_queue& request,
                          const domain::queue_options* stored,
                          const domain::queue_options& requested);

} // namespace queen::actors
