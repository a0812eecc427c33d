// The directory of a node's scheduled backups, which other nodes and clusters
// may share. Removes only what provably belongs to this node. All functions
// block, and only one may run at a time. `cluster` is this node's cluster id,
// and empty if it has none.

#pragma once

#include "net/daemon/backup_schedule.hpp"

namespace queen::net {

class backup_folder {
public:
  using catalog = backup_schedule::catalog;

  backup_folder(backup_schedule schedule, persistence::disk& disk,
                std::string data_directory)
    : schedule_(std::move(schedule)), disk_(disk),
      data_directory_(std::move(data_directory)) {}

  /// Creates the directory if necessary.
  result<catalog> list() const;
  /// This node's scheduled backups among `backups`.
  result<catalog> own(const catalog& backups, const std::string& cluster) const;

  /// When the last successful run began, or else the schedule. Empty before the
  /// first `record_schedule_time`, and 0 if the record is corrupt.
  result<std::optional<domain::time_us>> schedule_time() const;
  result<void> record_schedule_time(domain::time_us time);
  /// Call it once the stores are copied: a volume snapshot that has this record
  /// then has all the backup's entries.
  result<void> record_written(const std::string& name);
  /// Versions before 0.11.0 did not record their backups. This records those
  /// that are not ahead of the indexes that such a version left.
  result<void> adopt_unrecorded(const catalog& backups,
                                const std::vector<uint64_t>& indexes);

  /// Keeps for good this node's backups that its data directory has no record
  /// of, or that are ahead of `applied`. Its data was replaced or rolled back,
  /// and they may be the only copy of what it lost.
  result<void> keep_lost_history(const catalog& backups,
                                 const std::string& cluster,
                                 const std::vector<uint64_t>& applied);
  /// Logs the backups that have this node's names, but are never removed.
  result<void> report_foreign(const catalog& backups,
                              const std::string& cluster) const;

  /// No backup of this node may be running.
  result<void> remove_incomplete(const std::string& cluster);
  /// Creates the directory of a new backup and returns its name: that of
  /// `time`, or of the next second whose name is free.
  result<std::string> claim(domain::time_us time, const std::string& cluster);
  /// Removes a claimed directory if it is empty.
  void release(const std::string& name);
  /// Removes the expired backups, now that `newest` is complete. Errors:
  /// damaged if `newest` does not read back intact, in which case only it is
  /// removed; io_failed.
  result<void> prune(const std::string& newest);
  /// Before a backup: removes those beyond QUEEN_BACKUP_KEEP, which may have
  /// been lowered to make space. Removes nothing unless one backup passes all
  /// its checksums. `applied` is as for `keep_lost_history`.
  result<void> prune_excess(const std::string& cluster,
                            const std::vector<uint64_t>& applied);

  std::string path_of(const std::string& name) const;

private:
  /// Verifies checksums while `budget_bytes` last, and sizes after that.
  result<void> check(const std::string& name,
                     const persistence::backup_manifest& expected,
                     uint64_t& budget_bytes) const;
  /// `newest` is intact, and stays.
  result<void> remove_expired(const catalog& candidates,
                              const std::string& newest,
                              const std::string& cluster,
                              uint64_t budget_bytes);
  result<void> remove(const persistence::catalog_entry& backup,
                      const std::string& cluster);
  result<persistence::backup_records> load_records() const;
  /// Writes nothing if `change` changes nothing.
  result<void> update_records(
    const std::function<void(persistence::backup_records&)>& change);

  const backup_schedule schedule_;
  persistence::disk& disk_;
  const std::string data_directory_;
};

} // namespace queen::net
