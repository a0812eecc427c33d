// Decides how much of level 0 is merged at once. Each merge rewrites most of
// the next level, so larger ones cost less per row. In return a read probes
// more files, and overwritten rows keep their space for longer.

#pragma once

#include <rocksdb/db.h>

namespace queen::persistence {

struct level0_merge {
  int files = 0;
  /// Starts a merge too, and is the size of the next level.
  uint64_t bytes = 0;

  // A long compaction need not stall writes.
  int slowdown_files() const { return files + 32; }
  int stop_files() const { return files + 48; }

  bool operator==(const level0_merge&) const = default;
};

inline constexpr level0_merge small_merge{16, 256 << 20};
inline constexpr level0_merge large_merge{32, 448 << 20};

struct merge_conditions {
  uint64_t table_bytes = 0;
  uint64_t free_bytes = 0;
  int open_files_max = 0;
  level0_merge current = small_merge;
};

/// Large merges are for large stores with space and file descriptors to spare.
/// The return to small ones makes compactions overdue, in level 0 and below, so
/// it waits while they may not fit.
level0_merge choose_merge(const merge_conditions& store);
/// The size that a closed store last used or, without a record of that, the
/// largest that its tables allow. A store opens with it, because RocksDB starts
/// an overdue merge before the conditions can be read.
level0_merge last_merge(const std::string& directory);
merge_conditions merge_conditions_of(rocksdb::DB& db);

/// Starts a merge that is then overdue. Not for RocksDB's threads.
void set_merge(rocksdb::DB& db, const level0_merge& merge);

} // namespace queen::persistence
