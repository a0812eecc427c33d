// Whether each member of the cluster is fit to lead, as it last announced.
// Shared by all Raft groups of the node. Thread-safe.

#pragma once

#include "raft/options.hpp"

#include <map>
#include <mutex>

namespace queen::actors {

/// The numbers are sent between nodes. A receiver treats a number that it does
/// not know as unfit.
enum class fitness : uint32_t {
  unknown = 0, // the node's version does not announce it
  fit = 1,
  disk_full = 2,
  disk_slow = 3,
  disk_stalled = 4, // so the node acknowledges no entry
  lagging = 5,      // it has long lacked committed entries (commit_lag.hpp)
  among_older_nodes = 6, // so it does not campaign (level_upgrade.hpp)
};

constexpr bool is_unfit(fitness state) {
  return state != fitness::unknown && state != fitness::fit;
}

constexpr fitness fitness_of_disk(bool full, bool slow) {
  if (full)
    return fitness::disk_full;
  return slow ? fitness::disk_slow : fitness::fit;
}

struct fitness_report {
  fitness state = fitness::unknown;
  uint64_t boot_id = 0; // changes when the node restarts; 0: not announced
  raft::member_limits limits = {};
};

class fitness_table {
public:
  using reports = std::map<raft::node_id, fitness_report>;

  void set(raft::node_id node, fitness_report report) {
    const std::lock_guard lock{mutex_};
    reports_[node] = report;
  }
  /// Includes this node.
  reports all() const {
    const std::lock_guard lock{mutex_};
    return reports_;
  }

private:
  mutable std::mutex mutex_;
  reports reports_;
};

} // namespace queen::actors
