// Gives a restored Raft group an identity distinct from the cluster that was
// backed up, which may have moved on or may still be running.

#pragma once

#include "actors/domain/ids.hpp"
#include "persistence/format_level.hpp"
#include "persistence/store/store.hpp"

namespace queen::actors {

struct restore_identity {
  domain::uuid cluster; // the new id, stored in group 0
  /// Microseconds since 1970. KV versions, and thus lock tokens, continue from
  /// this number. It exceeds any version of the old cluster, unless that made a
  /// million changes per second, and those of an earlier restore of this
  /// backup. If the last stamp is later, they continue from that.
  domain::time_us now = 0;
};

/// Clears the group's membership, so that it boots standalone, and applies
/// `identity`. The result is durable. Errors: io_failed, damaged.
result<void> reset_for_restore(persistence::store& store, uint32_t group,
                               const restore_identity& identity);

} // namespace queen::actors
