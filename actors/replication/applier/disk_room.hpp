// What the free disk space allows the stores of a node to do. Pure.

#pragma once

#include "persistence/disk/disk.hpp"
#include "persistence/store/store.hpp"

#include <algorithm>
#include <span>

namespace queen::actors {

struct disk_room {
  /// A checkpoint and a compaction fit, even if they free nothing.
  bool can_compact = false;
  /// A later flush might not fit, and the disk limit counts only flushed rows.
  bool should_flush = false;
};

/// Takes all stores of the node, because one checkpoint can flush them all.
inline disk_room room_for(std::span<const persistence::store::sizes> stores,
                          uint64_t free_bytes) {
  constexpr uint64_t log_segment_bytes = 64 << 20;
  constexpr uint64_t compaction_bytes_max = uint64_t{2} << 30;
  uint64_t unflushed = 0, stored = 0;
  for (const auto& store : stores) {
    unflushed += store.memtable_bytes;
    stored += store.disk_bytes;
  }
  const auto rewritten = std::min(stored + unflushed, compaction_bytes_max);
  return {.can_compact =
            free_bytes >= unflushed + rewritten + log_segment_bytes,
          .should_flush = unflushed > free_bytes / 4};
}

/// How many bytes of entries the node can still log and apply. An entry is on
/// disk twice until a checkpoint releases the log, which takes `log_bytes_max`
/// at most. A reserve stays free, so that the node can restart.
inline uint64_t storable_bytes(const persistence::disk_space& space,
                               uint64_t unflushed_bytes,
                               uint64_t log_bytes_max) {
  constexpr uint64_t reserve_bytes_max = 32 << 20;
  const auto reserve =
    std::min((space.used + space.available) / 20, reserve_bytes_max);
  const auto usable =
    space.available - std::min(space.available, reserve + unflushed_bytes);
  return usable - std::min(usable / 2, log_bytes_max);
}

} // namespace queen::actors
