// Applies the creation of queues and partitions, appends and cancellations.

#include "actors/domain/meta_rows.hpp"
#include "actors/replication/applier/apply_effects.hpp"

#include "actors/domain/feature_levels.hpp"

#include "actors/domain/removal_times.hpp"
#include "config/ensure.hpp"

namespace queen::actors {

using namespace domain;

result<void> apply_effect(apply_context& context, const put_queue& effect) {
  auto& batch = context.batch;
  auto queue = effect.queue;
  batch.queue_ids.observe(queue.id);
  const auto record_key = key::queue(queue.tenant, queue.name);
  if (effect.ensure) {
    if (batch.rows.get(deleted_queue_key(queue.id)))
      return {};
    const auto existing = TRY(batch.rows.read(record_key, decode_queue));
    if (existing) {
      if (existing->id != queue.id)
        context.queues.add(queue.id, existing->id);
      return {};
    }
    // Its push may have been planned before the raise.
    if (batch.level >= applies_from::default_backoff)
      adopt_default_backoff(queue.options);
  }
  open_accounts(context, queue, !batch.rows.get(key::queue_by_id(queue.id)));
  batch.rows.put(record_key, encode(queue, batch.level));
  batch.rows.put(key::queue_by_id(queue.id),
                 encode(queue_address{queue.tenant, queue.name}, batch.level));
  batch.tallies.on_queue(queue, context.out);
  context.out.queues.push_back(std::move(queue));
  return {};
}

result<void> record_old_queues(apply_batch& batch) {
  const auto prefix = key::all_queues();
  const auto rows = batch.rows.store().scan(prefix, key::prefix_end(prefix));
  queue_id last = 0;
  for (rows->seek(prefix); rows->valid(); rows->next()) {
    const auto queue = TRY(decode_queue(rows->value()));
    last = std::max(last, queue.id);
  }
  if (last != 0)
    batch.rows.put(key::meta(last_old_queue_row), encode_number(last));
  return {};
}

result<void> give_queues_default_backoff(apply_context& context) {
  const auto prefix = key::all_queues();
  const auto rows =
    context.batch.rows.store().scan(prefix, key::prefix_end(prefix));
  for (rows->seek(prefix); rows->valid(); rows->next()) {
    auto queue = TRY(decode_queue(rows->value()));
    if (adopt_default_backoff(queue.options)) {
      const put_queue changed{std::move(queue), false};
      TRY(apply_effect(context, changed));
    }
  }
  return {};
}

result<void> apply_effect(apply_context& context,
                          const ensure_partition& effect) {
  auto& batch = context.batch;
  const bool id_is_new = effect.partition >= batch.partition_ids.next;
  batch.partition_ids.observe(effect.partition);
  const queue_id queue = context.queues.resolve(effect.queue);
  if (!id_is_new) {
    const auto* head = TRY(batch.find_head(queue, effect.partition));
    if (head)
      return {};
  }
  const auto address = TRY(batch.find_queue(queue));
  if (!address)
    return {};
  const auto name_key = key::partition_by_name(queue, effect.name);
  const auto existing = TRY(batch.rows.read(name_key, decode_number));
  if (existing) {
    context.partitions.add(effect.partition, *existing);
    return {};
  }
  partition_row row;
  row.name = effect.name;
  auto& added = batch.heads.add(queue, effect.partition, std::move(row));
  batch.heads.mark_changed(added);
  tally_update{batch, added, true}.finish();
  batch.tallies.on_new_partition(queue, context.out);
  batch.rows.put(name_key, encode_number(effect.partition));
  batch.rows.put_unread(key::owner(effect.partition), encode_number(queue));
  context.out.partitions.push_back({queue, effect.partition, effect.name});
  return {};
}

result<void> apply_effect(apply_context& context,
                          const domain::append& effect) {
  auto& batch = context.batch;
  auto& applied = context.out.appends.emplace_back();
  applied.queue = context.queues.resolve(effect.queue);
  applied.partition = context.partitions.resolve(effect.partition);
  auto* head = TRY(batch.find_head(applied.queue, applied.partition));
  if (!head) {
    const auto address = TRY(batch.find_queue(applied.queue));
    if (!address)
      return {};
    return error{errc::damaged, "append to partition " +
                                  std::to_string(applied.partition) +
                                  ", which has no row"};
  }
  auto& row = head->row;
  applied.first = row.next;
  applied.end = row.next + effect.messages.size();
  if (effect.messages.empty())
    return {};
  ENSURE(row.last_index <= context.out.index);
  applied.created_at = std::max(context.out.stamp, row.last_at);
  const persistence::shared_row encoded{encode_append_row(
    effect, applied.created_at, context.out.index, batch.level)};
  batch.rows.put_unread(
    key::append(applied.queue, applied.partition, applied.first), encoded);
  batch.space.appended_bytes += encoded.bytes.size();
  auto block = append_block::parse(encoded, applied.first);
  ENSURE(block && (*block)->end() == applied.end);
  tally_update tally{batch, *head};
  account_append(batch, *head, *block);
  if (row.log_start == row.next)
    batch.move_retention(*head, applied.created_at);
  row.next = applied.end;
  row.last_at = applied.created_at;
  row.last_index = context.out.index;
  batch.heads.mark_changed(*head);
  tally.on_append(applied.first);
  tally.finish();
  applied.log_start = row.log_start;
  applied.rows_from = row.rows_from;
  applied.block = std::move(*block);
  return {};
}

result<void> apply_effect(apply_context& context,
                          const cancel_messages& effect) {
  auto& batch = context.batch;
  auto* head = TRY(batch.find_head(effect.queue, effect.partition));
  if (!head || effect.end <= head->row.cancelled_end)
    return {};
  ENSURE(effect.end <= head->row.next);
  TRY(record_removal(batch, removal_times::cancelled_key(effect.queue),
                     head->row.last_at));
  tally_update tally{batch, *head};
  head->row.cancelled_end = effect.end;
  head->row.cancelled_at = context.out.stamp;
  batch.heads.mark_changed(*head);
  tally.finish();
  return {};
}

} // namespace queen::actors
