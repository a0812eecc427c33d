#include "tests/sim/checkers/format_levels.hpp"

#include <algorithm>

namespace queen::sim {

void level_history::on_raise_request(uint32_t level) {
  requested_level_ = std::max(requested_level_, level);
}

complaints level_history::on_commit(const entry& committed) {
  if (committed.index <= levels_.begin()->first)
    return {};
  const auto previous = level();
  if (committed.level > previous)
    levels_[committed.index] = committed.level;
  const auto name = "entry " + std::to_string(committed.index);
  if (previous < serving_level_ && committed.does_work)
    return {name + " does work at level " + std::to_string(previous)};
  const bool founds_group =
    levels_.begin()->first == 0 && previous < serving_level_;
  if (committed.level > std::max(previous, serving_level_) && !founds_group &&
      (committed.does_work || committed.level > requested_level_))
    return {name + " raises the level to " + std::to_string(committed.level) +
            " without the operator"};
  return {};
}

complaints level_history::check_result() const {
  if (level() >= serving_level_)
    return {};
  return {"a client is served at level " + std::to_string(level())};
}

complaints level_history::check_node(uint64_t index,
                                     uint32_t reported_level) const {
  const auto next = levels_.upper_bound(index);
  if (next == levels_.begin() || reported_level >= std::prev(next)->second)
    return {};
  return {"the level has fallen from " +
          std::to_string(std::prev(next)->second) + " to " +
          std::to_string(reported_level) + " at entry " +
          std::to_string(index)};
}

} // namespace queen::sim
