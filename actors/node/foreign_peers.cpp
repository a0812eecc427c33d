#include "actors/node/foreign_peers.hpp"

#include <algorithm>

namespace queen::actors {

bool was_founded_without(raft::node_id left_out, const cluster_view& earlier,
                         const cluster_view& later) {
  return !later.voters.empty() && !later.voters.contains(left_out) &&
         std::includes(earlier.voters.begin(), earlier.voters.end(),
                       later.voters.begin(), later.voters.end());
}

foreign_peers::classification
foreign_peers::observe(raft::node_id from, const domain::uuid& ours,
                       const domain::uuid& theirs) {
  std::lock_guard lock{mutex_};
  if (ours.nil() || theirs.nil() || ours == theirs) {
    foreign_.erase(from);
    return classification::same_cluster;
  }
  const bool first_time = foreign_.insert(from).second;
  auto count = std::count_if(peers_.begin(), peers_.end(), [this](auto& peer) {
    return foreign_.count(peer.first) != 0;
  });
  if (static_cast<size_t>(count) * 2 > peers_.size())
    return classification::outnumbered;
  return first_time ? classification::newly_foreign : classification::foreign;
}

bool foreign_peers::contains(raft::node_id node) const {
  std::lock_guard lock{mutex_};
  return foreign_.count(node) != 0;
}

void foreign_peers::set_claimant(raft::node_id node, bool claims) {
  const std::lock_guard lock{mutex_};
  if (claims)
    claimants_.insert(node);
  else
    claimants_.erase(node);
}

std::set<raft::node_id> foreign_peers::claimants() const {
  const std::lock_guard lock{mutex_};
  return claimants_;
}

} // namespace queen::actors
