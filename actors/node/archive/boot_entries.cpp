#include "actors/node/archive/boot_entries.hpp"

#include <algorithm>

namespace queen::actors {

void boot_entries::poll() {
  are_applied_ = true;
  for (uint32_t group = 0; group < groups_.size(); ++group) {
    auto& entry = groups_[group];
    const auto& status = *wiring_.groups[group].status;
    const auto committed_us = entry.committed_us->load();
    const auto now_us = wiring_.env->steady_us();
    if (committed_us == unsent) {
      *entry.committed_us = in_flight;
      wiring_.append_empty_entry(
        group, [time = entry.committed_us, env = wiring_.env](bool succeeded) {
          *time = succeeded ? env->steady_us() : unsent;
        });
    } else if (committed_us != in_flight && entry.index == UINT64_MAX &&
               clock_.commit_age_us(group) < now_us - committed_us) {
      // The reply has no index, but this commit index is newer than the reply.
      entry.index = std::max(status.commit.load(), status.leader_commit.load());
    }
    are_applied_ = are_applied_ && status.applied >= entry.index;
  }
}

} // namespace queen::actors
