// Gives a restored Raft group an identity distinct from the cluster that was
// backed up, which may have moved on or may still be running.

#pragma once

#include "actors/domain/ids.hpp"
#include "persistence/format_level.hpp"
#include "persistence/store/store.hpp"

namespace queen::actors {

/// How far the history that a restore abandons is known to have got.
struct lost_history {
  domain::time_us stamp = 0;
  uint64_t version = 0; // of keys
};

struct restore_identity {
  domain::uuid cluster;    // the new id, stored in group 0
  domain::time_us now = 0; // on the wall clock
  bool is_fork = false;
  lost_history lost = {};
};

/// Clears the group's membership, so that it boots standalone, and applies
/// `identity`. KV versions, and thus lock tokens, continue from `now` or above.
/// That exceeds any version of the old cluster, unless it made a million
/// changes per second, and those of an earlier restore. The result is durable.
/// Returns the first version. Errors: io_failed, damaged.
result<uint64_t> reset_for_restore(persistence::store& store, uint32_t group,
                                   const restore_identity& identity);

} // namespace queen::actors
