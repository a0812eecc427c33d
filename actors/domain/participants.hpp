// The kinds of transaction participants, and their vote counters.

#pragma once

#include <boost/container/small_vector.hpp>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace queen::actors {

enum class participant_kind : uint8_t { lease, partition, kv, timer_wheel };

/// Positions among the operations of a transaction that are of one kind.
using item_list = boost::container::small_vector<uint32_t, 4>;

/// What a transaction reserves at a participant. A collision only makes it wait
/// for an earlier one.
using key_hashes = boost::container::small_vector<uint64_t, 2>;

/// The names used in responses and metrics.
inline constexpr std::array<std::string_view, 4> participant_names{
  "lease", "partition", "kv", "timer"};

constexpr std::string_view name_of(participant_kind kind) {
  return participant_names[static_cast<size_t>(kind)];
}

/// Written by the transaction coordinator; any thread may read.
class vote_counts {
public:
  void count(participant_kind kind, bool yes) {
    counts_[static_cast<size_t>(kind)][yes].fetch_add(
      1, std::memory_order_relaxed);
  }
  uint64_t get(size_t kind, bool yes) const {
    return counts_[kind][yes].load(std::memory_order_relaxed);
  }

private:
  std::array<std::array<std::atomic<uint64_t>, 2>, participant_names.size()>
    counts_{};
};

} // namespace queen::actors
