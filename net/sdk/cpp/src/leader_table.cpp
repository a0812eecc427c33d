#include "net/sdk/cpp/src/leader_table.hpp"

#include <utility>

namespace queen::sdk {

constexpr std::chrono::minutes node_recheck_interval{1};
constexpr size_t routed_callers_max = 1000;

bool leader_table::record_node(size_t node, const std::string& id,
                               time_point now) {
  auto& state = nodes_.at(node);
  state.is_candidate = false;
  state.recheck_at = now + node_recheck_interval;
  const bool has_changed = !state.id.empty() && state.id != id;
  if (has_changed)
    state.balanced_until = state.recheck_at;
  state.id = id;
  return has_changed;
}

bool leader_table::record_leader(const std::string& caller,
                                 const std::string& id) {
  if (leaders_.size() >= routed_callers_max && !leaders_.contains(caller))
    leaders_.clear();
  latest_leader_ = id;
  const auto previous = std::exchange(leaders_[caller], id);
  return !previous.empty() && previous != id;
}

void leader_table::record_probe(size_t node, bool is_healthy) {
  nodes_.at(node).is_candidate = is_healthy;
}

std::optional<size_t> leader_table::find(const std::string& id,
                                         time_point now) const {
  for (size_t node = 0; node < nodes_.size(); ++node)
    if (nodes_[node].id == id && now >= nodes_[node].balanced_until)
      return node;
  return std::nullopt;
}

std::vector<size_t> leader_table::preferred(const std::string& caller,
                                            time_point now) const {
  auto known = leaders_.find(caller);
  const auto& id = known == leaders_.end() ? latest_leader_ : known->second;
  if (id.empty())
    return {};
  if (auto leader = find(id, now))
    return {*leader};
  std::vector<size_t> candidates;
  for (size_t node = 0; node < nodes_.size(); ++node)
    if (nodes_[node].is_candidate)
      candidates.push_back(node);
  return candidates;
}

std::vector<size_t> leader_table::take_due_probes(time_point now) {
  std::vector<size_t> due;
  if (latest_leader_.empty() || find(latest_leader_, now))
    return due;
  for (size_t node = 0; node < nodes_.size(); ++node)
    if (nodes_[node].recheck_at <= now) {
      nodes_[node].recheck_at = now + node_recheck_interval;
      due.push_back(node);
    }
  return due;
}

std::optional<size_t> leader_table::better_node(size_t node,
                                                const std::string& caller,
                                                time_point now) const {
  auto known = leaders_.find(caller);
  const auto& state = nodes_.at(node);
  // A URL whose id is unknown or varies may itself reach the leader.
  if (known == leaders_.end() || state.id.empty() ||
      state.id == known->second || now < state.balanced_until)
    return std::nullopt;
  return find(known->second, now);
}

} // namespace queen::sdk
