// What an archive holds, by its file names and manifests. Only reads. Blocks.
//
//   <cluster>/base/queen-20270104T023000Z-node1/   a backup
//   <cluster>/log/<group>/*.qlog                   see log_file.hpp
//   <cluster>/node1.tmp                            see spool_marker.hpp

#pragma once

#include "persistence/archive/log_file.hpp"
#include "persistence/backup/catalog.hpp"

#include <functional>

namespace queen::persistence {

using archive_warning = std::function<void(const std::string&)>;

std::string archive_base_directory(const std::string& root,
                                   const std::string& cluster);
std::string archive_log_directory(const std::string& root,
                                  const std::string& cluster, uint32_t group);

/// The clusters that have a directory in `root`. Errors: io_failed.
result<std::vector<std::string>> archived_clusters(disk& storage,
                                                   const std::string& root);

/// The stamp at which a cluster's log files end; 0 if that cannot be read.
int64_t last_archived_stamp(disk& storage, const std::string& root,
                            const std::string& cluster);

/// Errors, which name the file: io_failed, damaged, format_newer.
result<archive_file> read_archive_file(disk& storage, const std::string& path);

struct archive_base {
  std::string path;
  backup_manifest manifest;
  bool has_all_files = true; // by their names and sizes
};

/// A restore can end at any index from `first`, which is a base's, to `last`.
struct restorable_range {
  uint64_t first = 0, last = 0;
};

/// The part of an archive that belongs to one timeline of one cluster.
struct archive_catalog {
  /// `selection` is CLUSTER or CLUSTER/TIMELINE, and may be empty if there is
  /// only one. Errors: bad_request; format_newer; io_failed.
  static result<archive_catalog> open(disk& storage, const std::string& root,
                                      const std::string& selection,
                                      archive_warning warn);
  /// The same, but returns every selected timeline, by descending last stamp.
  static result<std::vector<archive_catalog>>
  open_timelines(disk& storage, const std::string& root,
                 const std::string& selection, archive_warning warn);

  /// The value of `--cluster` that selects it.
  std::string name() const {
    return timeline.empty() ? cluster : cluster + "/" + timeline;
  }
  uint32_t groups() const { return static_cast<uint32_t>(files.size()); }
  std::string path_of(uint32_t group, const archive_file_name& name) const;
  /// Like read_archive_file, and checks that the file belongs where it is.
  result<archive_file> read(uint32_t group,
                            const archive_file_name& name) const;
  /// See decode_archive_header.
  result<archive_file> read_header(uint32_t group,
                                   const archive_file_name& name) const;
  /// The highest index that any file or base has.
  uint64_t last_index(uint32_t group) const;
  /// In order, assuming that all files are intact. Gaps lie between them.
  std::vector<restorable_range> ranges(uint32_t group) const;
  /// Whether the log files begin only after this base, and a later base is
  /// complete. A base takes longer to upload than the log files that follow it,
  /// so a bucket expires them first.
  bool has_outlived_log(const archive_base& base) const;
  /// Empty unless an intact log file has it.
  std::optional<archive_position> position_of(uint32_t group,
                                              uint64_t index) const;
  std::optional<int64_t> stamp_of(uint32_t group, uint64_t index) const;
  /// The intact file that ends first at or after this time. Errors:
  /// format_newer.
  result<std::optional<archive_file>> file_reaching(uint32_t group,
                                                    int64_t stamp) const;
  /// The ranges of all groups, for an error message.
  std::string describe_ranges() const;

  disk* storage = nullptr;
  std::string root, cluster;
  std::string timeline; // empty if the cluster has only one (timelines.hpp)
  archive_warning warn;
  std::vector<archive_base> bases; // their files are not verified yet
  /// By group, in the order of their first index. Empty without a base.
  std::vector<std::vector<archive_file_name>> files;
  size_t corrupt_manifests = 0, unknown_files = 0;
};

} // namespace queen::persistence
