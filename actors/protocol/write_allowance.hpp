// How much data a leader may still add without exhausting the disk of a
// follower that its majority needs. The Raft actor sets the limit, and
// transactions take from it on any thread.

#pragma once

#include <atomic>
#include <cstdint>

namespace queen::actors {

class write_allowance {
public:
  static constexpr uint64_t unlimited = UINT64_MAX;

  /// Returns false, and takes nothing, if the bytes exceed what is left.
  [[nodiscard]] bool take(uint64_t bytes) {
    for (auto before = taken_.load(); before + bytes <= limit_.load();)
      if (taken_.compare_exchange_weak(before, before + bytes))
        return true;
    return false;
  }
  /// The total since the node started.
  uint64_t taken() const { return taken_.load(); }
  /// Allows `bytes` beyond `base`, which is an earlier value of `taken`.
  void allow(uint64_t base, uint64_t bytes) {
    limit_ = bytes > unlimited - base ? unlimited : base + bytes;
  }

private:
  std::atomic<uint64_t> taken_{0}, limit_{unlimited};
};

} // namespace queen::actors
