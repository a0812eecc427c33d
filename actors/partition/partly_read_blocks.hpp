// Caches the stored blocks that a partition has read only in part. A block may
// hold many batches, and each consumer group is at a different position.
//
// When the node's budget is exceeded, only an excerpt of a block is kept: a
// copy of its next few batches. Without one, every small batch would read,
// decompress and parse the whole block again.

#pragma once

#include "actors/partition/block_reader.hpp"
#include "actors/partition/tail_budget.hpp"

#include <optional>
#include <vector>

namespace queen::actors {

class partly_read_blocks {
public:
  static constexpr size_t blocks_max = 4, excerpt_batches = 8;

  struct entry {
    domain::block_ptr block;
    bool is_excerpt = false;

    /// An excerpt must hold the whole range. It overlaps the stored row, so no
    /// stored block can follow it.
    bool serves(const block_range& range) const;
  };

  /// `budget` must outlive this object.
  explicit partly_read_blocks(tail_budget& budget) : budget_(budget) {}
  ~partly_read_blocks();
  partly_read_blocks(const partly_read_blocks&) = delete;

  bool serves(const block_range& range) const;
  /// Removes the entry that holds `offset`.
  std::optional<entry> take(domain::offset_t offset);
  /// Keeps a stored block, or an excerpt of it, after `range` was read.
  void add(const domain::block_ptr& block, const block_range& range);
  /// Keeps the entry unless the budget is exhausted.
  void put(entry kept);

private:
  void drop(size_t position);

  tail_budget& budget_;
  std::vector<entry> entries_; // least recently used first
};

} // namespace queen::actors
