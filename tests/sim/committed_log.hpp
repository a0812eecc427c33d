// The committed entries of a cluster, each once and in order, for checkers that
// need more than clients can see. An entry arrives when the first node has
// applied it.

#pragma once

#include "actors/domain/effects.hpp"
#include "tests/sim/checkers/history.hpp"

#include <functional>
#include <map>
#include <memory>

namespace queen::sim {

/// Both pointers are null if the entry is one of Raft's own.
struct committed_record {
  uint64_t index = 0;
  std::shared_ptr<const domain::log_entry> entry;
  std::shared_ptr<const std::string> bytes;
};

class committed_log {
public:
  /// Runs inside an applier's turn, so it must not call into the cluster.
  using listener = std::function<void(const domain::log_entry&)>;

  /// `applied` is the highest index that any node has applied so far.
  void follow(uint32_t group, uint64_t applied, listener on_entry);
  /// Call for every entry that a node applies.
  complaints add(uint32_t group, const committed_record& record);

  /// Inside a listener, the index of its entry.
  uint64_t last_index(uint32_t group) const {
    return groups_.at(group).last_index;
  }

private:
  struct followed_group {
    uint64_t last_index = 0;
    std::vector<listener> listeners;
  };

  std::map<uint32_t, followed_group> groups_;
};

} // namespace queen::sim
