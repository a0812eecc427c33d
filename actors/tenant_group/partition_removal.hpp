// Orders the removal of idle partitions with the commands that use them. Use
// only inside the tenant group's activation.

#pragma once

#include "actors/tenant_group/queue_admin.hpp"

namespace queen::actors {

/// Drops from the janitor's entry the partitions that are loaded or have
/// changed. All later commands find the others gone, and follow the entry in
/// the log. Returns false if no effect remains.
bool confirm_removals(domain::log_entry& entry, const persistence::store& store,
                      queue_table& queues, actor_registry& registry,
                      queue_admin& admin);

} // namespace queen::actors
