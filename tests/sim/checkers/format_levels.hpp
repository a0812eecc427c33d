// The format level of one Raft group: no client is served below the serving
// level, only the operator raises the level beyond it, and it never falls.

#pragma once

#include "tests/sim/checkers/history.hpp"

#include <map>

namespace queen::sim {

class level_history {
public:
  struct entry {
    uint64_t index = 0;
    uint32_t level = 0;
    bool does_work = false; // false: it can only raise the level
  };

  /// The group has `level` after the entry at `index`, and only later entries
  /// are judged. With index 0 it is new, and may start at any level.
  level_history(uint32_t serving_level, uint64_t index, uint32_t level)
    : serving_level_(serving_level), levels_{{index, level}} {}

  /// The operator has sent a request for this level.
  void on_raise_request(uint32_t level);
  /// Call for every committed entry, in order.
  complaints on_commit(const entry& committed);
  /// Judges that a client has got a result now.
  complaints check_result() const;
  /// Judges the level that a node reports after it has applied `index`.
  complaints check_node(uint64_t index, uint32_t reported_level) const;

private:
  uint32_t level() const { return levels_.rbegin()->second; }

  uint32_t serving_level_;
  uint32_t requested_level_ = 0;
  std::map<uint64_t, uint32_t> levels_; // by the index of the raise
};

} // namespace queen::sim
