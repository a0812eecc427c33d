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
    if (committed_us == unsent && status.leader != 0) {
      entry.term = status.term;
      *entry.committed_us = in_flight;
      wiring_.append_empty_entry(
        group, [time = entry.committed_us, env = wiring_.env](bool succeeded) {
          *time = succeeded ? env->steady_us() : unsent;
        });
    } else if (committed_us != unsent && committed_us != in_flight &&
               entry.index == UINT64_MAX &&
               clock_.commit_age_us(group) < now_us - committed_us) {
      // The reply has no index, but this commit index is newer than the reply.
      const auto commit =
        std::max(status.commit.load(), status.leader_commit.load());
      // A new leader may not know yet what its predecessor has committed.
      if (status.term == entry.term)
        entry.index = commit;
      else
        *entry.committed_us = unsent;
    }
    are_applied_ = are_applied_ && status.applied >= entry.index;
  }
}

} // namespace queen::actors
