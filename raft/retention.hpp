// Which entries a leader keeps for its followers, as far as its limits of
// memory and disk space allow. Pure.

#pragma once

#include "raft/progress.hpp"

#include <map>

namespace queen::raft {

/// Each function returns the index after which entries are needed, or
/// progress::nothing. A follower is absent after `timeout_ticks` of silence.
struct retention {
  const std::map<node_id, progress>& followers;
  uint64_t now = 0;

  /// `first` is the first entry that is still in memory.
  index_t in_memory(index_t first, uint64_t timeout_ticks) const;
  index_t on_disk(uint64_t timeout_ticks) const;
};

} // namespace queen::raft
