// Decides which backups continue this node's history, and may therefore be
// removed by it. A backup names its cluster, but a rolled-back volume keeps
// that id. The file BACKUPS of the data directory records the rest:
//
//   wrote queen-20260730T023000Z-node1   from this data directory
//   keep queen-20260731T023000Z-node1    has entries that this node has lost

#pragma once

#include "persistence/backup/catalog.hpp"

#include <set>
#include <tuple>

namespace queen::persistence {

struct backup_records {
  static constexpr const char* file_name = "BACKUPS";

  std::set<std::string> written = {};
  std::set<std::string> kept = {};

  bool operator==(const backup_records&) const = default;
};

/// Empty without the file. Errors: io_failed, recovery_needed.
result<backup_records> load_backup_records(disk& storage,
                                           const std::string& data_directory);
/// Errors: io_failed.
result<void> save_backup_records(disk& storage,
                                 const std::string& data_directory,
                                 const backup_records& records);

/// Whether a backup belongs to another cluster or to a lost history of this
/// one, or cannot prove that it does not. `cluster` is empty without an id.
bool is_foreign(const catalog_entry& backup, const std::string& cluster,
                const backup_records& records);

/// The last index of each group. It orders the backups of one history, which
/// their dates do not if the wall clock was ever wrong.
inline std::vector<uint64_t> indexes_in(const backup_manifest& manifest) {
  std::vector<uint64_t> indexes;
  indexes.reserve(manifest.groups.size());
  for (const auto& group : manifest.groups)
    indexes.push_back(group.index);
  return indexes;
}

/// Orders the complete backups of one history, oldest first. Dates and names
/// decide only between those that have the same entries.
inline bool is_older(const catalog_entry& left, const catalog_entry& right) {
  const auto age = [](const catalog_entry& backup) {
    return std::tuple{indexes_in(*backup.manifest), backup.manifest->created_at,
                      backup.name};
  };
  return age(left) < age(right);
}

/// Whether a backup has an entry beyond `applied`, the index of each group.
bool is_ahead(const backup_manifest& manifest,
              const std::vector<uint64_t>& applied);

} // namespace queen::persistence
