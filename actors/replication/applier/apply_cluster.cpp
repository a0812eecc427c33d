// Applies facts about the whole cluster.

#include "actors/replication/applier/apply_effects.hpp"

#include "actors/domain/meta_rows.hpp"

namespace queen::actors {

using namespace domain;

result<void> apply_effect(apply_context& context, const name_cluster& effect) {
  auto& rows = context.batch.rows;
  const auto& id = effect.id.bytes;
  if (!rows.get(key::meta(cluster_row)))
    rows.put(key::meta(cluster_row),
             {reinterpret_cast<const char*>(id.data()), id.size()});
  return {};
}

result<void> apply_effect(apply_context& context,
                          const record_clock_lag& effect) {
  context.batch.clock_lag_us = effect.lag_us;
  context.batch.rows.put(key::meta(clock_lag_row),
                         encode_number(static_cast<uint64_t>(effect.lag_us)));
  return {};
}

} // namespace queen::actors
