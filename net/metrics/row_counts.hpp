// Counts the keys and timers of a Raft group. The cost grows with their number,
// so this scan has its own schedule and cannot delay the lag metrics.

#pragma once

#include "persistence/store/store.hpp"

namespace queen::net {

struct row_counts {
  uint64_t timers = 0, keys = 0;
};

row_counts count_keys_and_timers(const persistence::store& store);

} // namespace queen::net
