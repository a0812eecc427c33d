// Gives a restored Raft group an identity distinct from the cluster that was
// backed up, which may have moved on or may still be running.

#pragma once

#include "actors/domain/ids.hpp"
#include "persistence/format_level.hpp"
#include "persistence/store/store.hpp"

namespace queen::actors {

struct restore_identity {
  domain::uuid cluster; // the new id, stored in group 0
  /// KV versions, and thus lock tokens, continue from this number.
  domain::time_us first_version = 0;
};

/// Usually `now`, in microseconds. That exceeds any version of the old cluster,
/// unless it made a million changes per second, and those of an earlier
/// restore. Workflow engines take it for the time of the restore, so a store
/// with workflows gets a time after `last_stamp`, which a repeat may get too.
domain::time_us first_restored_version(const persistence::store& store,
                                       domain::time_us last_stamp,
                                       domain::time_us now);

/// Clears the group's membership, so that it boots standalone, and applies
/// `identity`. The result is durable. Errors: io_failed, damaged.
result<void> reset_for_restore(persistence::store& store, uint32_t group,
                               const restore_identity& identity);

} // namespace queen::actors
