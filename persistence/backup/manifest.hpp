// What a backup consists of: the file MANIFEST.json in its folder. It is
// written last, so a folder without one holds no backup. Each raft group's
// store is a directory beside it:
//
//   MANIFEST.json
//   group-0/CURRENT, group-0/000012.sst, ...
//   group-1/...
//
//   { "queen": "0.4.0",     the version that wrote it
//     "level": 4,           the format level that a reader must know
//     "reader": "0.4.0",    the oldest version that does
//     "node": 1, "at": "2026-07-31T11:02:44Z",
//     "cluster": "...",     absent if it had no id, and before 0.9.0
//     "groups": [
//       { "group": 0, "index": 78,
//         "term": 3, "stamp": 1785495764000000,     absent before 0.11.0
//         "laggedWriteAt": 1785495790000000,        absent if there was none
//         "files": [
//           { "name": "CURRENT", "bytes": 16, "sha256": "..." } ] } ],
//     "sha256": "..." }     of the text before this member
//
// Until a backup is complete, and while it is being removed, the file is named
// INCOMPLETE.json and may list no groups. It then says whose the remains are.

#pragma once

#include "config/error.hpp"
#include "persistence/format_level.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace queen::persistence {

struct backup_manifest {
  static constexpr const char* file_name = "MANIFEST.json";
  static constexpr const char* incomplete_name = "INCOMPLETE.json";

  struct file {
    std::string name; // without a directory
    uint64_t bytes = 0;
    std::string sha256;

    bool operator==(const file&) const = default;
  };
  struct group {
    uint64_t index = 0; // last entry included
    std::vector<file> files;
    /// Of that entry. They tell histories apart. A term of 0: not recorded.
    uint64_t term = 0;
    int64_t stamp = 0;
    /// The latest wall time at which an entry got a stamp that was behind the
    /// wall clock; 0 if none is recorded.
    int64_t lagged_write_at = 0;

    bool operator==(const group&) const = default;
  };

  std::string version;
  format_level level = first_level;
  uint64_t node = 0;
  std::string created_at;
  std::vector<group> groups; // by number
  std::string cluster = {};

  bool operator==(const backup_manifest&) const = default;
};

/// The name of a group's directory inside the backup.
std::string backup_directory(size_t group);

std::string encode(const backup_manifest& manifest);
/// Errors: damaged; recovery_needed if an intact file is not a manifest;
/// format_newer, which names the version needed.
result<backup_manifest> decode_manifest(std::string_view text);
/// The same for INCOMPLETE.json.
result<backup_manifest> decode_incomplete_manifest(std::string_view text);

/// `entries` lists every file and directory of the backup by relative path.
/// Errors, which name the files: damaged if some are missing, recovery_needed
/// if some were only added.
result<void> check_entries(const backup_manifest& manifest,
                           const std::vector<std::string>& entries);

} // namespace queen::persistence
