// Writes the rows of actors/domain/former_groups.hpp.

#pragma once

#include "actors/domain/former_groups.hpp"
#include "actors/replication/applier/pending_rows.hpp"

namespace queen::actors::former_groups {

/// Marks every group that is subscribed to the queue. Call it before the
/// subscriptions are erased, with all earlier rows written.
void remember(pending_rows& rows, const domain::uuid& tenant,
              const std::string& queue, domain::time_us now);
/// The group has subscribed again.
void forget(pending_rows& rows, const domain::uuid& tenant,
            const domain::group_record& subscription);

} // namespace queen::actors::former_groups
