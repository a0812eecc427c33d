// Reads without a log write (section 6.4).

#include "raft/core.hpp"

#include <algorithm>

namespace queen::raft {

result<void> core::read(uint64_t request) {
  if (role_ != role::leader)
    return error{errc::no_leader, "this node does not lead the group"};
  reads_.push_back({request, 0, 0});
  return {};
}

// Section 6.4.1: a follower that responded to a request grants no vote for an
// election timeout after the request was sent. The margin is one tick, because
// the nodes' ticks are not aligned, plus 10% for clock drift.
bool core::has_lease() const {
  auto margin = 1 + std::max(options_.election_ticks / 10, 1u);
  return !lease_over_ && majority_has(now_, [](auto& f) { return f.asked; }) +
                             options_.election_ticks >
                           now_ + margin;
}

// The commit index is current once an entry of the leader's own term is
// committed. Leadership is confirmed once a quorum has responded to a message
// sent after the read arrived. All waiting reads share one round.
void core::begin_reads() {
  if (reads_.empty() || reads_.back().round != 0 || !leads())
    return;
  if (has_lease()) {
    for (auto& r : reads_)
      out_.reads.push_back({r.request, commit_});
    reads_.clear();
    return;
  }
  ++round_;
  for (auto i = reads_.rbegin(); i != reads_.rend() && i->round == 0; ++i) {
    i->round = round_;
    i->after = commit_;
  }
  for (auto& [id, f] : followers_)
    send_heartbeat(id, f);
}

void core::finish_reads() {
  if (reads_.empty())
    return;
  auto confirmed = majority_has(round_, [](auto& f) { return f.round; });
  while (!reads_.empty() && reads_.front().round != 0 &&
         reads_.front().round <= confirmed) {
    out_.reads.push_back({reads_.front().request, reads_.front().after});
    reads_.pop_front();
  }
}

} // namespace queen::raft
