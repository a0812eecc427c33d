// A log file of an archive: consecutive committed entries of one Raft group.
// Numbers are 8 bytes, little-endian, and a text follows its length. Pure.
//
//   "QLOG" version level reader      the same in every later version
//   cluster group pending_since
//   index term stamp                 of the entry before the first
//   groups commit...
//   min_offset max_offset            from version 2, which needs level 10
//   (index term stamp)...            likewise, one for each group
//   commits_at                       likewise
//   one zstd frame of: index term stamp kind payload ...
//   SHA-256 of all that, in hex      the same in every later version

#pragma once

#include "config/error.hpp"
#include "persistence/format_level.hpp"

#include <algorithm>
#include <memory>
#include <optional>
#include <vector>

namespace queen::persistence {

struct archive_position {
  uint64_t index = 0, term = 0;
  /// The highest stamp up to this entry. Raft's own entries have none.
  int64_t stamp = 0;

  bool operator==(const archive_position&) const = default;
};

struct archived_entry {
  archive_position position;
  uint8_t kind = 0;                           // a raft::entry_kind
  std::shared_ptr<const std::string> payload; // never null

  bool operator==(const archived_entry& other) const {
    return position == other.position && kind == other.kind &&
           *payload == *other.payload;
  }
};

/// Bounds of the cluster clock minus the wall clock, during some period.
struct clock_offsets {
  int64_t min_us = 0, max_us = 0;

  void include(const clock_offsets& other) {
    min_us = std::min(min_us, other.min_us);
    max_us = std::max(max_us, other.max_us);
  }
  bool operator==(const clock_offsets&) const = default;
};

/// What the writer of a file knew beside its entries.
struct writer_context {
  static constexpr format_level level = 10;

  clock_offsets clock; // while the entries were stamped
  /// How far it had archived each group. This ties the groups to one timeline.
  std::vector<archive_position> archived;
  /// The file's `commits` were current at this stamp. It precedes the file's
  /// end if the leader of another group was silent.
  int64_t commits_at = 0;

  bool operator==(const writer_context&) const = default;
};

struct archive_file {
  format_level level = first_level;
  std::string cluster;
  uint32_t group = 0;
  /// The writer applied the entries after this time.
  int64_t pending_since = 0;
  archive_position previous;
  /// Every group's commit index after these entries were applied. It tells a
  /// group that was idle from one whose last files are missing.
  std::vector<uint64_t> commits;
  std::optional<writer_context> context;
  std::vector<archived_entry> entries; // at least one

  const archive_position& last() const { return entries.back().position; }
  bool operator==(const archive_file&) const = default;
};

std::string encode(const archive_file& contents);
/// Errors: damaged; format_newer, which names the version needed.
result<archive_file> decode_archive_file(std::string_view bytes);
/// The same without the entries, from the start of a file. No checksum has
/// covered the result.
result<archive_file> decode_archive_header(std::string_view start);
/// The size of the checksum that ends a file.
inline constexpr size_t qlog_digest_bytes = 64;

/// `<first>-<last>-<node>.<writer>.qlog`
struct archive_file_name {
  uint64_t first = 0, last = 0;
  uint64_t node = 0;
  uint64_t writer = 0; // random, so that no name is used twice

  static std::optional<archive_file_name> parse(std::string_view name);
  std::string text() const;
};

} // namespace queen::persistence
