// The values that the archive and forks share with the rest of a node.

#pragma once

#include "config/scalars.hpp"

#include <functional>
#include <vector>

namespace queen::actors {

struct archive_settings {
  std::string directory; // empty: the node does not archive
  int64_t interval_us = 5 * domain::second_us;
  uint64_t waiting_bytes_max = UINT64_MAX;
  size_t file_bytes = 16 << 20; // before compression
  /// A base must be shipped within this time after it was due.
  int64_t base_timeout_us = domain::second_us * 6 * 3600;
  /// The first scheduled base after a time.
  std::function<domain::time_us(domain::time_us)> next_base;
};

struct archive_status {
  /// The age of the oldest entry that is unwritten or not shipped.
  int64_t delay_us = 0;
  uint64_t gaps = 0;               // since the node started
  domain::time_us last_gap_at = 0; // 0: none
  std::string last_error = {};     // empty while files and bases succeed
  bool has_recent_gap = false;     // within an hour
  /// Whether a shipped base leads to the newest log files.
  bool is_restorable = false;
  /// The writes of this last period would be lost with the site. It reaches
  /// back to 1970 if nothing is known to be restorable.
  int64_t unprotected_us = 0;
  domain::time_us shipped_base_at = 0; // when that base began; 0: unknown
  bool has_waiting_base = false;
};

/// Where a fork left the history of its source.
struct fork_origin {
  /// Marks the data directory of a fork.
  static constexpr const char* file_name = "FORK";

  std::string cluster;
  uint32_t group = 0;
  uint64_t entry = 0;                  // the first one that the fork lacks
  std::vector<domain::time_us> stamps; // where each group's clock starts
};

} // namespace queen::actors
