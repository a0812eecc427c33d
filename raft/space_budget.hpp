// How much payload a leader may still send to a follower without exhausting its
// disk. The follower's report is always a little old, so what was sent in the
// last two periods counts against it. Pure.

#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

namespace queen::raft {

class space_budget {
public:
  /// A follower that reports no space still gets this much, once. In a quiet
  /// cluster, that carries the deletion that frees its disk.
  static constexpr uint64_t grace_bytes = 256 << 10;

  void set_storable(uint64_t bytes) {
    storable_ = bytes;
    if (bytes >= grace_bytes)
      grace_left_ = grace_bytes;
  }
  /// A period is as long as a report can be old.
  void begin_period() { previous_ = std::exchange(current_, 0); }
  void spend(uint64_t bytes) {
    current_ += bytes;
    grace_left_ -= std::min(grace_left_, bytes);
  }

  /// False: the follower lacks the space, however long the leader waits.
  bool can_store(uint64_t bytes) const {
    return bytes <= (storable_ < grace_bytes ? grace_left_ : storable_);
  }
  bool can_send(uint64_t bytes) const {
    return storable_ < grace_bytes ? bytes <= grace_left_
                                   : previous_ + current_ + bytes <= storable_;
  }

private:
  uint64_t storable_ = UINT64_MAX;
  uint64_t grace_left_ = grace_bytes;
  uint64_t previous_ = 0, current_ = 0;
};

} // namespace queen::raft
