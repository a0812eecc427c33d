// Gives a restored Raft group an identity distinct from the cluster that was
// backed up, which may have moved on or may still be running.

#pragma once

#include "actors/domain/ids.hpp"
#include "persistence/format_level.hpp"
#include "persistence/store/store.hpp"

namespace queen::actors {

struct restore_identity {
  domain::uuid cluster;    // the new id, stored in group 0
  domain::time_us now = 0; // on the wall clock
  bool is_fork = false;
};

/// Clears the group's membership, so that it boots standalone, and applies
/// `identity`. KV versions, and thus lock tokens, continue from `now` or above.
/// That exceeds any version of the old cluster, unless it made a million
/// changes per second, and those of an earlier restore. The result is durable.
/// Errors: io_failed, damaged.
result<void> reset_for_restore(persistence::store& store, uint32_t group,
                               const restore_identity& identity);

} // namespace queen::actors
