// Clients that write numbered messages and read all of them back. A read that
// succeeds without a write that was acknowledged before it fails the run.

#pragma once

#include "tests/sim/world.hpp"

namespace queen::sim {

class write_ledger {
public:
  using numbers = std::set<uint64_t>;

  explicit write_ledger(world& cluster) : world_(cluster) {}

  /// The clients run until the world ends them.
  void start();
  /// The nodes that clients use; they pause while there are none. Responses to
  /// earlier requests no longer count.
  void use_nodes(std::vector<raft::node_id> nodes);
  /// An operator has given up all other writes.
  void keep_only(const numbers& writes);

  const numbers& acknowledged() const { return acknowledged_; }
  /// Every Raft group has accepted a write and a read that began after then.
  bool served_since(int64_t us) const;

private:
  struct last_successes {
    int64_t write = -1, read = -1;
  };

  client write(uint32_t group);
  client read(uint32_t group);
  raft::node_id any_node();

  world& world_;
  std::vector<raft::node_id> nodes_;
  uint64_t era_ = 0, last_number_ = 0;
  numbers acknowledged_; // a number's remainder is its Raft group
  std::vector<last_successes> successes_;
};

} // namespace queen::sim
