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

private:
  const raft::members peers_;
  mutable std::mutex mutex_;
  std::set<raft::node_id> foreign_;
};

} // namespace queen::actors
