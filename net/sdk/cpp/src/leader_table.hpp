// Learns from responses which URL reaches the leader of a caller's Raft group.
// Nodes are positions in the list of URLs. Pure: time is an input.

#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace queen::sdk {

class leader_table {
public:
  using time_point = std::chrono::steady_clock::time_point;

  explicit leader_table(size_t nodes = 0) : nodes_(nodes) {}

  /// Records the node's id from a response to a command.
  /// Returns whether the URL had shown another id.
  bool record_node(size_t node, const std::string& id, time_point now);
  /// Returns whether `id` replaces another leader. Callers with different
  /// tokens may be tenants of different Raft groups.
  bool record_leader(const std::string& caller, const std::string& id);
  /// Makes the node a candidate: the next command may ask for its id.
  void record_probe(size_t node, bool is_healthy);

  /// The nodes to prefer: the leader, or else the candidates for it.
  std::vector<size_t> preferred(const std::string& caller,
                                time_point now) const;
  /// The nodes to probe, if no URL is known to reach the latest leader.
  std::vector<size_t> take_due_probes(time_point now);
  /// Where a named pop that waits at `node` should wait instead.
  std::optional<size_t> better_node(size_t node, const std::string& caller,
                                    time_point now) const;

private:
  struct node_state {
    std::string id;
    /// A URL that has shown several ids counts as a load balancer until then.
    time_point balanced_until;
    time_point recheck_at;
    bool is_candidate = false;
  };

  std::optional<size_t> find(const std::string& id, time_point now) const;

  std::vector<node_state> nodes_;
  std::map<std::string, std::string> leaders_; // by caller
  std::string latest_leader_;
};

} // namespace queen::sdk
