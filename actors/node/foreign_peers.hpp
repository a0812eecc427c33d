// Tracks which peers hold the data of another cluster, from the cluster id in
// their heartbeats. A cluster gets its id at format level 2. While either node
// has none, other checks detect the mismatch (the snapshot receiver,
// raft/history_check.hpp).

#pragma once

#include "actors/domain/ids.hpp"
#include "raft/membership.hpp"

#include <mutex>
#include <set>

namespace queen::actors {

/// A cluster, as one of its nodes announces it.
struct cluster_view {
  domain::uuid id;
  std::set<raft::node_id> voters;
};

/// Whether `later` looks like a cluster that voters of `earlier` have founded
/// after losing their disks, unaware of its member `left_out`.
bool was_founded_without(raft::node_id left_out, const cluster_view& earlier,
                         const cluster_view& later);

/// Thread-safe.
class foreign_peers {
public:
  enum class classification : uint8_t {
    same_cluster,
    foreign,       // its messages are ignored
    newly_foreign, // the same, seen for the first time
    outnumbered    // most peers are foreign, so this node is the misplaced one
  };

  /// `peers`: this node and the configured members.
  explicit foreign_peers(raft::members peers) : peers_(std::move(peers)) {}

  /// An unknown cluster id is nil.
  classification observe(raft::node_id from, const domain::uuid& ours,
                         const domain::uuid& theirs);
  bool contains(raft::node_id node) const;

  /// A claimant is a foreign node whose cluster counts this node as a voter.
  void set_claimant(raft::node_id node, bool claims);
  std::set<raft::node_id> claimants() const;

private:
  const raft::members peers_;
  mutable std::mutex mutex_;
  std::set<raft::node_id> foreign_, claimants_;
};

} // namespace queen::actors
