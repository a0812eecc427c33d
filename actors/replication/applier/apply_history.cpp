// Applies records that are kept for a limited time: the replies to requests
// that may be retried, the fences of their attempts, and message traces.

#include "actors/replication/applier/apply_effects.hpp"

#include "actors/domain/outcomes.hpp"

namespace queen::actors {

using namespace domain;

result<void> apply_effect(apply_context& context, const expire_outcomes&) {
  auto& batch = context.batch;
  const auto range = outcomes::range_of(context.out.stamp);
  if (range > batch.newest_outcome_range && range > outcomes::ranges_kept)
    batch.rows.erase_range_unread(
      key::outcomes_of(0), key::outcomes_of(range - outcomes::ranges_kept));
  batch.newest_outcome_range = std::max(batch.newest_outcome_range, range);
  return {};
}

result<void> apply_effect(apply_context& context, const put_outcome& effect) {
  TRY(apply_effect(context, expire_outcomes{}));
  auto& batch = context.batch;
  const auto& out = context.out;
  const auto range = outcomes::range_of(out.stamp);
  outcome_row row{std::string{effect.encoded_reply.view},
                  effect.appends,
                  {},
                  effect.fingerprint};
  row.firsts.reserve(out.appends.size());
  for (const auto& applied : out.appends)
    row.firsts.push_back(applied.first);
  const auto& id = effect.key.nil() ? out.request_id : effect.key;
  const auto row_key =
    effect.ends_at != 0 ? key::kept_outcome(id) : key::outcome(range, id);
  batch.rows.put_unread(row_key, encode(row, batch.level));
  batch.move_expiry(row_key, 0, effect.ends_at);
  return {};
}

result<void> apply_effect(apply_context& context, const raise_fence& effect) {
  auto& batch = context.batch;
  const auto row_key = key::fence(effect.id, effect.scope);
  const auto stored = TRY(batch.rows.read(row_key, decode_fence));
  const auto before = stored.value_or(fence_row{});
  const fence_row raised{std::max(before.rank, effect.rank),
                         std::max(before.ends_at, effect.ends_at)};
  batch.rows.put(row_key, encode(raised, batch.level));
  batch.move_expiry(row_key, before.ends_at, raised.ends_at);
  return {};
}

result<void> apply_effect(apply_context& context, const put_trace& effect) {
  auto& batch = context.batch;
  const auto& record = effect.record;
  const trace_location location{record.partition,
                                id_hash(record.transaction_id)};
  const auto row_key = key::trace(effect.tenant, location, record.id);
  batch.rows.put_unread(
    row_key, encode(trace_row{record, context.out.stamp}, batch.level));
  batch.move_expiry(row_key, 0, effect.ends_at);
  for (const auto& name : record.names) {
    const auto name_key = key::trace_name(effect.tenant, name, record.id);
    batch.rows.put_unread(name_key, encode(location, batch.level));
    batch.move_expiry(name_key, 0, effect.ends_at);
  }
  return {};
}

} // namespace queen::actors
