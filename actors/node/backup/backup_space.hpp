// How much of the data disk a backup may use. It flushes the stores, and its
// checkpoints keep files alive that the stores delete meanwhile. Pure.

#pragma once

#include "persistence/disk/disk.hpp"

namespace queen::actors {

/// Whether a store can flush, and leave space to open its checkpoint.
inline bool has_space_to_flush(const persistence::disk_space& space,
                               uint64_t unflushed_bytes) {
  constexpr uint64_t headroom_bytes = 4 << 20;
  return space.available >= unflushed_bytes + headroom_bytes;
}

/// Whether a backup may keep its checkpoints, which were taken at `start`. It
/// never takes the disk to its limit, where pushes are rejected. If the disk
/// was there already, half of the free space may go.
inline bool may_keep_checkpoints(const persistence::disk_space& start,
                                 const persistence::disk_space& now,
                                 unsigned limit_percent) {
  if (start.stays_below(limit_percent))
    return now.stays_below(limit_percent);
  return now.available >= start.available / 2;
}

} // namespace queen::actors
