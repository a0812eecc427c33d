// An ordered set of memtable entries that is cheap to fill from sorted batches.
// An insertion appends to the newest run, and runs of similar size are merged,
// so their number is logarithmic. One writer, any number of readers.

#pragma once

#include <boost/container/small_vector.hpp>

#include <memory>
#include <mutex>
#include <span>
#include <string_view>
#include <vector>

namespace queen::persistence {

/// Begins with the length of its internal key, as a varint. That key is the
/// row's key and eight bytes of version; newer versions sort first.
using memtable_entry = const char*;
std::string_view internal_key_of(memtable_entry entry);

class sorted_runs {
public:
  using run = std::vector<memtable_entry>;
  using run_list = std::vector<std::shared_ptr<const run>>;
  using snapshot = std::shared_ptr<const run_list>;

  /// The entry must be unique, and must outlive all snapshots.
  void insert(memtable_entry entry);
  /// The entries inserted so far.
  snapshot take_snapshot();

private:
  void seal();
  void merge(std::unique_lock<std::mutex>& lock);

  std::mutex mutex_;
  snapshot sealed_ = std::make_shared<run_list>(); // readers only append
  run open_;
};

/// Reads the runs of a snapshot as one sequence.
class run_cursor {
public:
  explicit run_cursor(sorted_runs::snapshot runs);

  /// Null past either end.
  memtable_entry entry() const {
    return current_ ? current_->front() : nullptr;
  }
  void seek(std::string_view internal_key);
  void seek_for_prev(std::string_view internal_key);
  void seek_to_first();
  void seek_to_last();
  void next();
  void prev();
  /// The number of entries before the current one.
  size_t rank() const;

private:
  struct position {
    std::span<const memtable_entry> entries;
    size_t index = 0; // of the first one that is not before the cursor

    bool ended() const { return index == entries.size(); }
    memtable_entry front() const { return entries[index]; }
  };
  void select_smallest();

  sorted_runs::snapshot runs_;
  boost::container::small_vector<position, 16> positions_;
  position* current_ = nullptr;
  // The smallest entry of the other runs. Up to there, a step compares once.
  memtable_entry runner_up_ = nullptr;
};

} // namespace queen::persistence
