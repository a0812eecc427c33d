// Applies the scheduling, cancellation and failure of timers.

#include "actors/replication/applier/apply_effects.hpp"

namespace queen::actors {

using namespace domain;

namespace {

/// Returns the size of the timer's row, or 0 if there was none.
result<size_t> remove_timer(pending_rows& rows, const uuid& tenant,
                            const std::string& queue,
                            const std::string& timer_key) {
  const auto row_key = key::timer(tenant, queue, timer_key);
  const auto bytes = rows.get(row_key);
  if (!bytes)
    return size_t{0};
  const auto old = TRY(decode_timer(*bytes));
  rows.erase_unread(key::timer_due(old.deliver_at, tenant, queue, timer_key));
  rows.erase(row_key);
  return bytes->size();
}

result<void> cancel_timer(apply_context& context, const uuid& tenant,
                          const std::string& queue,
                          const std::string& timer_key) {
  const auto bytes =
    TRY(remove_timer(context.batch.rows, tenant, queue, timer_key));
  if (bytes == 0)
    return {};
  context.batch.space.records.add(key::timer(tenant, queue, timer_key), bytes);
  context.out.timers.push_back({tenant, queue, timer_key, 0});
  return {};
}

} // namespace

result<void> apply_effect(apply_context& context, const put_timer& effect) {
  auto& rows = context.batch.rows;
  const auto& timer = effect.timer;
  const auto replaced_bytes =
    TRY(remove_timer(rows, effect.tenant, timer.queue, timer.timer_key));
  const auto row = encode_inline(timer, context.batch.level);
  if (replaced_bytes == 0)
    context.batch.space.added_record_bytes += std::string_view{row}.size();
  rows.put(key::timer(effect.tenant, timer.queue, timer.timer_key), row);
  rows.put_unread(key::timer_due(timer.deliver_at, effect.tenant, timer.queue,
                                 timer.timer_key),
                  "");
  context.out.timers.push_back(
    {effect.tenant, timer.queue, timer.timer_key, timer.deliver_at});
  return {};
}

result<void> apply_effect(apply_context& context, const erase_timer& effect) {
  return cancel_timer(context, effect.tenant, effect.queue, effect.timer_key);
}

result<void> apply_effect(apply_context& context,
                          const file_timer_dead_letter& effect) {
  auto& batch = context.batch;
  const auto& timer = effect.timer;
  TRY(cancel_timer(context, effect.tenant, timer.queue, timer.timer_key));
  const queue_id queue = context.queues.resolve(effect.queue);
  const auto address = TRY(batch.find_queue(queue));
  if (!address)
    return {};
  const auto partition = TRY(batch.rows.read(
    key::partition_by_name(queue, timer.partition), decode_number));
  dead_letter_row row;
  row.id = effect.id;
  row.partition = partition.value_or(0);
  row.partition_name = timer.partition;
  row.group = timer_group;
  row.transaction_id = timer.txn;
  row.error = timer.last_error;
  row.message_id = timer.message_id;
  row.retries = timer.attempts;
  row.failed_at = context.out.stamp;
  row.payload = timer.payload.view;
  row.headers = timer.headers;
  TRY(list_dead_letter(batch, queue, row));
  batch.rows.put(key::dead_letter(queue, effect.id), encode(row, batch.level));
  return {};
}

} // namespace queen::actors
