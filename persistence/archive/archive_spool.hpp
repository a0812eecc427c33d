// The directory in which a node's archive files wait for shipping. Another
// process removes finished files at any time. Used by one thread; blocks.

#pragma once

#include "persistence/archive/archive_catalog.hpp"
#include "persistence/archive/spool_marker.hpp"

#include <map>

namespace queen::persistence {

class archive_spool {
public:
  struct options {
    std::string root, cluster;
    uint32_t groups = 1;
    uint64_t node = 1;
    uint64_t bytes_max = UINT64_MAX; // of all but the newest base
    unsigned disk_percent_max = 100;
    std::function<uint64_t()> random;
  };
  archive_spool(disk& storage, options settings);

  /// Empty if it is missing. Errors: io_failed, damaged.
  result<std::optional<spool_marker>> read_marker() const;
  /// Errors: io_failed.
  result<void> write_marker(const spool_marker& marker);
  /// Whether shipping has not found this base in the bucket. Errors: io_failed.
  result<bool> is_reported_missing(const std::string& base) const;

  /// Finds the files that still wait, and removes this node's unfinished ones.
  /// Errors: io_failed.
  result<void> scan();
  /// The same for finished bases. Errors: io_failed.
  result<void> scan_bases();
  bool has_waiting_base() const;
  /// Whether a waiting file has an entry up to `index`.
  bool has_waiting_entry(uint32_t group, uint64_t index) const;
  /// Waiting bases must leave half of the limit to log files. Errors:
  /// storage_full.
  result<void> check_base_capacity() const;
  /// The `pending_since` of the oldest waiting file.
  std::optional<int64_t> pending_since() const;
  /// Errors: storage_full if the file that was last refused still does not fit.
  result<void> check_capacity() const;
  /// The file is durable afterwards. Errors: storage_full, io_failed.
  result<void> write(const archive_file& contents);

  /// Removes this node's incomplete bases, and the empty directories of shipped
  /// ones. No base may be in progress. Errors: io_failed.
  result<void> remove_base_remains();
  std::string base_name(int64_t time_us) const;
  std::string base_path(int64_t time_us) const;

private:
  struct waiting_file {
    uint64_t bytes = 0;
    std::optional<int64_t> pending_since;
  };
  using waiting_files = std::map<std::string, waiting_file>; // by name

  result<void> scan_group(uint32_t group);
  std::string base_suffix() const;
  std::string cluster_directory() const {
    return options_.root + "/" + options_.cluster;
  }
  uint64_t log_bytes() const;
  result<uint64_t> waiting_base_bytes(const std::string& path) const;

  disk& disk_;
  const options options_;
  uint64_t writer_;
  uint64_t needed_bytes_ = 0;
  bool has_scanned_ = false;           // the directories are then durable
  std::vector<waiting_files> waiting_; // by group
  std::vector<uint64_t> base_bytes_; // oldest first; 0 if unfinished or shipped
};

/// Whether any file but a marker is below `directory`, finished or not. A
/// directory that cannot be listed may have one.
bool has_spooled_files(disk& storage, const std::string& directory);

/// The bytes that can be written before the disk is `percent` full.
result<uint64_t> space_below(disk& storage, const std::string& path,
                             unsigned percent);

} // namespace queen::persistence
