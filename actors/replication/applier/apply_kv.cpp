// Applies writes to keys, and the changes that their watches read.

#include "actors/replication/applier/apply_effects.hpp"

#include "actors/domain/due_gap.hpp"
#include "actors/domain/gap_entry.hpp"
#include "actors/domain/recovery_id.hpp"
#include "actors/replication/applier/version_gap.hpp"

namespace queen::actors {

using namespace domain;

result<void> apply_effect(apply_context& context, const put_kv& effect) {
  auto& batch = context.batch;
  const auto now = context.out.stamp;
  const auto row_key = key::kv(effect.tenant, effect.ns, effect.key);
  const auto old = TRY(batch.rows.read(row_key, decode_kv));
  // An expired key does not exist, even if its row has not been erased yet.
  const bool existed = old && (old->expires_at == 0 || old->expires_at > now);
  kv_row row;
  row.value = effect.value.view;
  row.version = effect.version;
  row.expires_at = effect.expires_at;
  row.created_at = existed ? old->created_at : now;
  row.updated_at = now;
  row.renewed = effect.renewed;
  batch.move_expiry(row_key, old ? old->expires_at : 0, effect.expires_at);
  batch.rows.put(row_key, encode_inline(row, batch.level));
  if (!old)
    batch.space.added_record_bytes +=
      std::string_view{row_key}.size() + effect.value.view.size();
  batch.changes.record({effect.tenant, effect.ns, effect.key,
                        old ? old->version : 0, effect.version, 0});
  context.out.kv.push_back(
    {effect.tenant, effect.ns, effect.key, effect.version, std::move(row)});
  return batch.changes.raise_version(effect.tenant, effect.version);
}

result<void> apply_effect(apply_context& context, const erase_kv& effect) {
  auto& batch = context.batch;
  const auto row_key = key::kv(effect.tenant, effect.ns, effect.key);
  const auto old = TRY(batch.rows.read(row_key, decode_kv));
  if (old) {
    batch.move_expiry(row_key, old->expires_at, 0);
    batch.rows.erase(row_key);
    batch.space.records.add(row_key, old->value.size());
    batch.changes.record({effect.tenant, effect.ns, effect.key, old->version,
                          effect.version, context.out.stamp});
  }
  context.out.kv.push_back(
    {effect.tenant, effect.ns, effect.key, effect.version, std::nullopt});
  return batch.changes.raise_version(effect.tenant, effect.version);
}

result<void> apply_effect(apply_context& context, const watch_space& effect) {
  return context.batch.changes.watch(effect, context.batch.level);
}

result<void> apply_effect(apply_context& context, const skip_versions& effect) {
  if (const auto row_key = recovery_id_key(effect.cluster);
      !effect.recovery.nil() && !context.batch.rows.get(row_key))
    context.batch.rows.put(row_key, to_string(effect.recovery));
  auto due = due_gaps(context.batch.rows.store());
  if (const auto left = take_left_gap(
        due, context.out.term, named_gap(effect, context.out.request_id)))
    context.batch.rows.erase(left->key());
  return leave_version_gap(context.batch.rows, effect.from,
                           context.previous_stamp, context.batch.level);
}

} // namespace queen::actors
