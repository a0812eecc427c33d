// Decides whether a node is falling behind in one Raft group: it lacks entries
// that it has long known to be committed. Such a node responds to its leader,
// but cannot help to commit a new entry. Pure.

#pragma once

#include <cstdint>

namespace queen::actors {

class commit_lag {
public:
  /// Returns for how long the node has lacked a committed entry.
  int64_t observe(uint64_t own_commit, uint64_t leader_commit, int64_t now_us) {
    // Under load some entry is always in flight, so the comparison is with a
    // commit index that was sampled earlier.
    if (own_commit >= target_) {
      target_ = leader_commit;
      since_us_ = now_us;
    }
    return now_us - since_us_;
  }

private:
  uint64_t target_ = 0;
  int64_t since_us_ = 0;
};

} // namespace queen::actors
