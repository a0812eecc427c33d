// What a write_behind knows about its backing store, so that most reads need no
// search of files: a cache, a key filter and the floors of indexes. They match
// the store for every key that is not in the write buffer. Not thread safe.

#pragma once

#include "persistence/store/buffer/index_floors.hpp"
#include "persistence/store/buffer/key_filter.hpp"
#include "persistence/store/buffer/read_cache.hpp"
#include "persistence/store/buffer/row_table.hpp"

namespace queen::persistence {

class read_path {
public:
  /// See write_behind for the parameters.
  read_path(size_t bytes, std::string cached_tables,
            std::string_view filtered_tables);

  cache_result find(const hashed_key& key, row_buffer& out) const;

  /// Taken before a read of the store, which runs without the owner's lock.
  class ticket {
    friend read_path;
    explicit ticket(uint64_t generation) : generation_(generation) {}
    uint64_t generation_;
  };
  ticket begin_read() const { return ticket{write_generation_}; }
  /// False if the read may have overlapped a write that began after it.
  bool is_current(ticket read) const {
    return read.generation_ == write_generation_ && !bypassing_;
  }
  /// Caches the result, unless it may be stale. Null: the row does not exist.
  void finish_read(ticket read, const hashed_key& key, const row_buffer* row);

  /// Call when the buffer is frozen.
  void begin_drain() { ++write_generation_; }
  /// Call before the row is written. Returns false if that would change
  /// nothing.
  bool admit(const buffered_row& row);
  /// For a row that the buffer shows until it is written.
  void update(const buffered_row& row) {
    row.erased ? cache_.erase(row.key) : cache_.put(row.key, row.value);
  }

  /// These enclose a change that bypasses the buffer. No read is cached
  /// meanwhile.
  void begin_bypass() { bypassing_ = true; }
  void end_bypass();
  void invalidate(const row_change& change);
  void invalidate_all();

  key_filter& filter() { return filter_; }
  index_floors& floors() { return floors_; }

private:
  key_filter filter_;
  read_cache cache_;
  index_floors floors_;
  uint64_t write_generation_ = 0;
  bool bypassing_ = false;
};

} // namespace queen::persistence
