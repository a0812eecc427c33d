// The FORMAT file of a data directory. A boot reads it before anything else, to
// learn whether this version can read the directory:
//
//   queen 2        the highest level of anything that was written
//   groups 1       Raft groups, fixed when the directory is created
//   reader 0.2.0   the oldest version that reads it; absent at level 1
//   cluster <id> <XXH3 of the id>   the cluster id, once it is known
//   recovered <mark>   a forced recovery chose that id (forced_recovery.hpp)
//   recovery <id> <XXH3>   the recovery id of that cluster id (recovery_id.hpp)
//   joining <former id>,<group>,... <XXH3>   see pending_join; versions before
//                                            0.10.0 ignore this line
//
// The level is raised before the first byte of a higher level is written.
// Corruption is detected by redundancy: the level determines the reader, and
// the groups must match the stores. Each level therefore needs its own reader.

#pragma once

#include "persistence/disk/disk.hpp"
#include "persistence/format_level.hpp"

#include <atomic>
#include <mutex>
#include <set>

namespace queen::persistence {

/// A survivor of a forced recovery that has not met the recovered cluster in
/// all Raft groups yet.
struct pending_join {
  std::string former_cluster = {}; // empty if the cluster had no id
  std::set<uint32_t> groups = {};  // empty: nothing is pending
};

class directory_format {
public:
  directory_format(disk& storage, std::string directory)
    : disk_(storage), directory_(std::move(directory)) {}

  /// Returns false if the file does not exist, that is, the directory is new.
  /// Errors: io_failed, damaged, and format_newer, which names the version
  /// needed.
  result<bool> load();
  /// After `load`. Errors: bad_setting if the directory was created with
  /// another number of groups; damaged if only this file disagrees; io_failed.
  result<void> check_groups(uint32_t configured) const;
  /// Creates the file in a new directory, once the log exists.
  result<void> create(uint32_t groups);
  /// Raises the level, so that data of that level may be written. Thread safe
  /// and idempotent.
  result<void> allow(format_level level);

  /// Records the cluster id, so that a restart knows it before reading the log.
  /// Thread safe; does nothing if an id is already recorded.
  result<void> name_cluster(const std::string& id);

  /// Replaces the cluster id and the mark of a forced recovery in one write.
  /// Only during the boot.
  result<void> record_recovery(const std::string& id, const std::string& mark,
                               pending_join joining = {});
  /// Records the recovery id, unless the cluster id is no longer `cluster`.
  /// Thread safe.
  result<void> name_recovery(const std::string& cluster, const std::string& id);
  bool has_recovery_id() const { return has_recovery_id_.load(); }
  /// Only during the boot.
  const std::string& recovery_id() const { return recovery_id_; }
  /// Thread safe, but not concurrently with `joining`.
  result<void> record_joined(uint32_t group);
  const pending_join& joining() const { return joining_; }
  /// Empty unless the directory has been through a forced recovery.
  const std::string& recovery_mark() const { return recovery_mark_; }

  bool named() const { return named_.load(std::memory_order_acquire); }
  /// Valid after `load`.
  const std::string& cluster() const { return cluster_; }
  format_level level() const { return level_.load(std::memory_order_acquire); }
  uint32_t groups() const { return groups_; }

private:
  error corrupt(std::string_view reason) const;
  result<void> write(format_level level);

  disk& disk_;
  const std::string directory_;
  std::mutex mutex_; // serializes writes of the file
  std::atomic<format_level> level_{first_level};
  uint32_t groups_ = 0;
  std::string cluster_, recovery_mark_, recovery_id_;
  pending_join joining_;
  std::atomic<bool> named_{false}, has_recovery_id_{false};
};

} // namespace queen::persistence
