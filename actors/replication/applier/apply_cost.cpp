#include "actors/replication/applier/apply_cost.hpp"

namespace queen::actors {

namespace {

struct effect_cost {
  size_t operator()(const auto&) const { return 1; }

  size_t operator()(const domain::end_rows& effect) const {
    return effect.limit;
  }
  size_t operator()(const domain::watch_space& effect) const {
    return effect.limit + effect.deleted.size();
  }
  size_t operator()(const domain::rewrite_values& effect) const {
    return effect.values.size();
  }
  size_t operator()(const domain::erase_partitions& effect) const {
    return effect.partitions.size();
  }
  size_t operator()(const domain::erase_dead_letters& effect) const {
    return effect.dead_letters.size();
  }

  // The work of these depends on the stored rows.
  size_t operator()(const domain::tally_queue&) const {
    return apply_cost_per_activation;
  }
  size_t operator()(const domain::survey_queue&) const {
    return apply_cost_per_activation;
  }
  size_t operator()(const domain::erase_queue&) const {
    return apply_cost_per_activation;
  }
};

} // namespace

size_t apply_cost(const domain::log_entry& entry) {
  size_t cost = 0;
  for (const auto& effect : entry.effects)
    cost += std::max<size_t>(1, std::visit(effect_cost{}, effect));
  return cost;
}

} // namespace queen::actors
