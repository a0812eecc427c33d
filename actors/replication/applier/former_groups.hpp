// Writes the rows of actors/domain/former_groups.hpp.

#pragma once

#include "actors/domain/effects.hpp"
#include "actors/domain/former_groups.hpp"
#include "actors/replication/applier/pending_rows.hpp"

namespace queen::actors::former_groups {

/// Marks every group that is subscribed to the deleted queue. If only the
/// unused subscriptions to a missing queue expire, it marks those of former
/// groups again. Call it before they are erased, with all earlier rows written.
void remember(pending_rows& rows, const domain::erase_queue& erased,
              format_level level, domain::time_us now);
/// The group has subscribed again.
void forget(pending_rows& rows, const domain::uuid& tenant,
            const domain::group_record& subscription);

} // namespace queen::actors::former_groups
