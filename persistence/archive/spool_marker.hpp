// The file that ties an archive directory to a node's data directory. A missing
// archive file was shipped only if this file is still there and current;
// otherwise one of the two volumes was replaced or rolled back. Its name ends
// with `.tmp`, so shipping leaves it. Pure.
//
// Shipping reads the line `base NAME`. If the bucket lacks that base, shipping
// creates the report, an empty file beside the marker. The node never opens it,
// because it may belong to another user.

#pragma once

#include "persistence/archive/archive_progress.hpp"

namespace queen::persistence {

/// What a node knows about the files that have left it.
struct shipping_state {
  /// Set while no shipped base leads to the newest log files: the writes from
  /// this time on cannot be restored. 0: none may be restorable.
  std::optional<int64_t> broken_since = 0;
  int64_t shipped_base_at = 0; // when the last shipped base began; 0: unknown
  /// The node has seen the report that the bucket lacks that base.
  bool is_base_missing = false;

  bool operator==(const shipping_state&) const = default;
};

struct spool_marker {
  static std::string file_name(uint64_t node);
  static std::string report_name(uint64_t node, const std::string& base);
  /// Of a marker or a report.
  static bool is_file_name(const std::string& name);
  static std::string digest_of(const archive_progress& progress);

  bool matches(const archive_progress& progress) const {
    const auto digest = digest_of(progress);
    return digest == current || digest == previous;
  }

  /// Digests of the file ARCHIVE, which is replaced after the marker.
  std::string current, previous;
  shipping_state shipping;
  std::string shipped_base; // its name; empty: unknown
};

std::string encode(const spool_marker& marker);
/// Errors: damaged.
result<spool_marker> decode_spool_marker(const std::string& text);

} // namespace queen::persistence
