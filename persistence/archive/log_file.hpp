// A log file of an archive: consecutive committed entries of one Raft group.
// Numbers are 8 bytes, little-endian, and a text follows its length. Pure.
//
//   "QLOG" version level reader      the same in every later version
//   cluster group pending_since
//   index term stamp                 of the entry before the first
//   groups commit...
//   one zstd frame of: index term stamp kind payload ...
//   SHA-256 of all that, in hex      the same in every later version

#pragma once

#include "config/error.hpp"
#include "persistence/format_level.hpp"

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
  std::vector<archived_entry> entries; // at least one

  const archive_position& last() const { return entries.back().position; }
  bool operator==(const archive_file&) const = default;
};

std::string encode(const archive_file& contents);
/// Errors: damaged; format_newer, which names the version needed.
result<archive_file> decode_archive_file(std::string_view bytes);

/// `<first>-<last>-<node>.<writer>.qlog`
struct archive_file_name {
  uint64_t first = 0, last = 0;
  uint64_t node = 0;
  uint64_t writer = 0; // random, so that no name is used twice

  static std::optional<archive_file_name> parse(std::string_view name);
  std::string text() const;
};

} // namespace queen::persistence
