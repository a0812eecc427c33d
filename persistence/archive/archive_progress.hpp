// How far a node has archived: the file ARCHIVE in its data directory. The
// archive's own directory cannot tell, because shipping empties it.

#pragma once

#include "persistence/archive/log_file.hpp"

namespace queen::persistence {

struct archive_progress {
  static constexpr const char* file_name = "ARCHIVE";

  std::string cluster, directory;
  bool needs_base = true;
  int64_t base_started_at = 0;            // of the last attempt
  std::vector<archive_position> archived; // by Raft group
  /// For the entries that a crash leaves unarchived. Zero below level 10.
  clock_offsets clock;

  bool operator==(const archive_progress&) const = default;
};

std::string encode(const archive_progress& progress);
/// Errors: damaged.
result<archive_progress> decode_archive_progress(const std::string& text);

} // namespace queen::persistence
