// Bounds the memory of the large requests that a leader executes. Each node
// admits requests within its own budget, so together they could send the leader
// several times that. Use only inside the tenant group's activation.

#pragma once

#include "actors/protocol/group_context.hpp"
#include "raft/types.hpp"

#include <atomic>
#include <map>

namespace queen::actors {

class large_requests {
public:
  /// Counts the request until its reply. If it does not fit beside those of
  /// other nodes, replies with `overloaded` and returns false.
  bool admit(request& received, raft::node_id origin,
             const persistence::store& store);

private:
  // Replies arrive on any thread.
  using counter = std::shared_ptr<std::atomic<uint64_t>>;
  std::map<raft::node_id, counter> bytes_; // by origin
};

} // namespace queen::actors
