// Finds how far the histories that a restore abandons have got: the entries
// after its target, other timelines, and the clusters of earlier restores and
// recoveries. Only reads. Blocks.

#pragma once

#include "actors/node/backup/restore_identity.hpp"
#include "persistence/archive/archive_catalog.hpp"

namespace queen::actors {

/// Warns about a cluster or file that it cannot read. Errors: io_failed.
result<lost_history>
find_lost_history(const persistence::archive_catalog& restored,
                  domain::time_us now);

} // namespace queen::actors
