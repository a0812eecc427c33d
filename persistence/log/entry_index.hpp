// Where the entries of each Raft group are in the log's segments. The index is
// sparse, lives only in memory, and is rebuilt by recovery. It covers a group's
// entries back to the last gap, without those that were replaced.
//
// The log's thread changes it, and any thread may query it.

#pragma once

#include "persistence/log/record.hpp"

#include <deque>
#include <map>
#include <mutex>
#include <optional>
#include <vector>

namespace queen::persistence {

/// A range of bytes in one segment.
struct segment_range {
  uint64_t sequence = 0;
  uint64_t begin = 0;
  uint64_t end = 0;
};

/// Consecutive entries of one group and term, among the records of others.
struct entry_extent {
  uint64_t first = 0;
  uint64_t last = 0;
  uint64_t term = 0;
  segment_range bytes;
};

struct located_entries {
  uint64_t released = 0;        // the index has no entry up to here
  uint64_t before_term = 0;     // of the entry before the requested one
  uint64_t newest_sequence = 0; // of the segment that is being written
  std::vector<entry_extent> extents;
};

class entry_index {
public:
  /// Only an extent of a single record is longer.
  static constexpr uint64_t extent_bytes_max = 1 << 20;

  /// Takes every record, in the order of the log.
  void add(const log_append& record, const segment_range& bytes);
  /// The oldest segment is about to be freed.
  void remove_segment(uint64_t sequence);

  /// The extent with entry `first` and those after it. Nothing if the index
  /// lacks that entry or the term of its predecessor, as for entry 1.
  /// With `allows_oldest`, that term is 0 instead.
  std::optional<located_entries> locate(uint32_t group, uint64_t first,
                                        size_t extents_max,
                                        bool allows_oldest = false) const;
  /// See entry_reader::bytes_from.
  uint64_t bytes_from(uint32_t group, uint64_t first) const;
  /// See entry_reader::matching_end.
  uint64_t matching_end(uint32_t group, uint64_t index, uint64_t term) const;

private:
  struct group_entries {
    // Of the entry before the first extent; 0: there was no record yet.
    uint64_t base_index = 0;
    uint64_t base_term = 0;
    std::deque<entry_extent> extents;
    std::optional<segment_range> base_bytes = std::nullopt; // if it is stored

    uint64_t last() const {
      return extents.empty() ? base_index : extents.back().last;
    }
    void truncate(uint64_t last_kept);
  };

  mutable std::mutex mutex_;
  std::map<uint32_t, group_entries> groups_;
  uint64_t newest_sequence_ = 0;
};

} // namespace queen::persistence
