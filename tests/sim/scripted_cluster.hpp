// A simulated cluster that a script drives one step at a time. Its links keep
// their order, and each Raft group starts at its preferred leader.

#pragma once

#include "actors/protocol/shared_settings.hpp"
#include "tests/sim/world.hpp"

namespace queen::sim {

class scripted_cluster {
public:
  explicit scripted_cluster(const world::options& options);

  /// Whether the condition comes to hold within the limit.
  bool eventually(const std::function<bool()>& holds,
                  int64_t limit_us = 30 * second);
  void wait(int64_t us) { cluster.run_until(cluster.now_us() + us); }
  /// Waits until all nodes are healthy and the preferred ones lead.
  void settle(int64_t limit_us = 30 * second);
  void restart(raft::node_id id);
  /// A rolling restart with these settings.
  void configure(const std::vector<raft::node_id>& ids,
                 const actors::shared_settings& settings);
  void limit_bandwidth(int64_t bytes_per_second, int64_t until_us = never);

  /// These return "ok", or the error's code and message.
  std::string push(raft::node_id entry, size_t bytes = 8,
                   const char* queue = "orders");
  std::string read(raft::node_id entry);
  std::string outcome(raft::node_id entry,
                      const std::function<domain::command()>& make);

  machine& node(raft::node_id id) { return cluster.at_node(id); }

  world cluster;

private:
  client send(domain::command command, raft::node_id entry);

  std::optional<heard> response_;
};

} // namespace queen::sim
