// Decides when the disk space of erased rows is reclaimed. While writes
// continue, RocksDB's regular compactions free it, and extra ones would only
// add writes. So it waits for an interval in which the store mostly shrank.
// Pure.

#pragma once

#include "actors/replication/applier/space_changes.hpp"

namespace queen::actors {

struct reclaim_plan {
  std::vector<persistence::erased_range> ranges; // each within one table
  /// Whether enough was erased to justify a checkpoint first. Tombstones from
  /// before the boot are on disk already.
  bool needs_checkpoint = false;
};

class reclaim_planner {
public:
  /// Starts out with the tables that hold payloads as candidates, because a
  /// restart or a snapshot may have left tombstones behind.
  reclaim_planner();

  void add(const space_changes& changes);
  /// Whether `end_interval` should be called after an interval.
  bool has_work() const;
  /// What to reclaim now. Without room, that is only messages, as the remedy
  /// for a full disk: a compaction that runs out of space makes RocksDB reject
  /// the next ones.
  reclaim_plan end_interval(bool has_room = true);

private:
  struct candidate {
    persistence::erased_range range; // since the last reclaim
    uint64_t reported_bytes = 0;     // the part of it that was passed to `add`
    uint64_t erased_in_interval = 0;
  };

  void add_erased(const persistence::erased_range& range);

  std::map<char, candidate> tables_;
  uint64_t appended_in_interval_ = 0, records_in_interval_ = 0;
};

} // namespace queen::actors
