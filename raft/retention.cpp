#include "raft/retention.hpp"

#include <algorithm>

namespace queen::raft {

index_t retention::in_memory(index_t first, uint64_t timeout_ticks) const {
  auto after = progress::nothing;
  for (const auto& [id, follower] : followers) {
    // Under constant writes, a follower that is served from the disk would
    // never reach the entries in memory if they left as they are applied.
    const bool is_approaching =
      !follower.disk.has_failed() && now < follower.heard + timeout_ticks;
    if (follower.wants_after >= first - 1 || is_approaching)
      after = std::min(after, follower.wants_after);
  }
  return after;
}

index_t retention::on_disk(uint64_t timeout_ticks) const {
  auto after = progress::nothing;
  for (const auto& [id, follower] : followers)
    if (follower.lacking() || now < follower.heard + timeout_ticks)
      after = std::min(after, follower.wants_after);
  return after;
}

} // namespace queen::raft
