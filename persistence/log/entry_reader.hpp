// Reads durable entries from the segments of an open log. Any thread may use
// it. It takes no lock while it reads, so it never delays an append; a segment
// that is freed meanwhile fails the checks of its records.

#pragma once

#include "persistence/disk/disk.hpp"
#include "persistence/log/entry_index.hpp"

namespace queen::persistence {

struct entry_range {
  uint32_t group = 0;
  uint64_t first = 0;
  uint64_t last = 0;    // durable, and never to be replaced
  size_t bytes_max = 0; // of payload, but at least one entry
  /// Also reads an entry whose predecessor is gone; `before_term` is then 0.
  bool allows_oldest = false;
};

struct entry_batch {
  uint64_t released = 0;    // no entry up to here can be read
  uint64_t before_term = 0; // of the entry before the first
  std::vector<log_append> records;
  size_t payload_bytes = 0;
};

class entry_reader {
public:
  entry_reader(disk& storage, std::string directory,
               std::shared_ptr<const entry_index> index)
    : disk_(&storage), directory_(std::move(directory)),
      index_(std::move(index)) {}

  /// Returns the start of the range, at least one entry. Errors: not_found if
  /// the log no longer has it, io_failed, damaged.
  result<entry_batch> read(const entry_range& range) const;

  /// An upper bound on the size of the group's entries from `first` on. It
  /// includes the records of other groups that lie between them.
  uint64_t bytes_from(uint32_t group, uint64_t first) const {
    return index_->bytes_from(group, first);
  }

  /// Takes a committed entry, and returns an index up to which every stored
  /// entry is committed too; 0 if that is unknown. By Raft's log matching
  /// property, that holds up to any earlier entry of the same term.
  uint64_t matching_end(uint32_t group, uint64_t index, uint64_t term) const {
    return index_->matching_end(group, index, term);
  }

private:
  /// Returns whether the batch can take more entries.
  result<bool> read_extent(const entry_extent& extent, buffering mode,
                           const entry_range& range, entry_batch& batch) const;

  disk* disk_;
  std::string directory_;
  std::shared_ptr<const entry_index> index_;
};

} // namespace queen::persistence
