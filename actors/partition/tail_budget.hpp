// The memory that the loaded partitions of a node share for cached messages.

#pragma once

#include "actors/domain/rows.hpp"
#include "actors/partition/dedup_index.hpp"

#include <atomic>

namespace queen::actors {

struct tail_budget {
  size_t bytes_max = 128 << 20;
  // Per partition; the second applies while the total exceeds `bytes_max`.
  size_t partition_bytes_max = 1 << 20,
         partition_bytes_max_over_budget = 16 << 10;
  // For messages that no consumer is expected to read, kept because a push may
  // be repeated.
  size_t unread_bytes_max = 4 << 10;
  std::atomic<size_t> bytes{0};
  /// The part of `bytes` for the ids of leased batches. They displace cached
  /// messages, up to a quarter of `bytes_max`.
  std::atomic<size_t> lease_bytes{0};
  bool exceeded() const { return bytes > bytes_max; }
  /// Whether the total exceeds even the margin in which active partitions keep
  /// a few blocks while idle ones fill the budget.
  bool exhausted() const { return bytes > bytes_max + bytes_max / 4; }
  /// The budget for their dedup windows.
  id_budget ids;
};

/// Includes the block's index, which doubles the size of a short message.
inline size_t memory_of(const domain::append_block& block) {
  constexpr size_t bytes_per_block = 256, bytes_per_message = 48;
  return block.bytes() + bytes_per_block + block.count() * bytes_per_message;
}

} // namespace queen::actors
