// Tells whether a node's copy of a Raft group is recent enough for a client to
// base a write on it. For one I/O thread.

#pragma once

#include "actors/protocol/group_status.hpp"

#include <algorithm>

namespace queen::net {

class store_currency {
public:
  explicit store_currency(const actors::group_status& status)
    : status_(status) {}

  void tick() { committed_at_tick_ = committed(); }

  /// Under load some entry is always in flight, so a node that has caught up
  /// needs only what was committed at the last tick.
  bool is_current() const {
    const auto needed = status_.caught_up ? committed_at_tick_ : committed();
    return status_.quorum && status_.applied >= std::max<uint64_t>(needed, 1);
  }

private:
  uint64_t committed() const {
    return std::max(status_.commit.load(), status_.leader_commit.load());
  }

  const actors::group_status& status_;
  uint64_t committed_at_tick_ = 0;
};

} // namespace queen::net
