#include "actors/timer_wheel/job_duplicates.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/partition/message_range.hpp"
#include "actors/protocol/dedup_marks.hpp"
#include "actors/protocol/events.hpp"

namespace queen::actors {

using namespace domain;

namespace {

bool deduplicates_jobs(const queue_options& options) {
  return options.unordered && options.dedup_window_seconds != 0;
}

// A mark belongs to one timer, whose reservation orders the writes to it.
std::string timer_mark(const timer_op& op) {
  return std::to_string(id_hash(op.queue, op.timer_key));
}

// An edit keeps the timer's message id. Its repeat would push a message with
// another id, which no inbox recognizes, so its mark lasts for an inbox's
// default `keep`.
constexpr std::string_view edit_mark_value = R"("edit")";
constexpr uint32_t edit_mark_extension_s = 7 * 86'400;

} // namespace

std::optional<uuid> find_scheduled_job(const persistence::store& store,
                                       const transaction& request,
                                       const push_item& push,
                                       const queue_options& options) {
  if (!deduplicates_jobs(options) || push.has_generated_id() ||
      request.is_replay())
    return std::nullopt;
  // A transaction may cancel the timer in order to run the job at once.
  for (const auto& op : request.timers)
    if (op.fire || (!op.ensure && op.timer_key == push.partition &&
                    op.queue == push.queue))
      return std::nullopt;
  const auto timer = read_row<timer_record>(
    store, key::timer(request.tenant, push.queue, push.partition));
  if (!timer || timer->runs || timer->txn != push.transaction_id ||
      job_partition(timer->partition, timer->txn) != push.partition)
    return std::nullopt;
  return timer->message_id;
}

std::optional<timer_result> find_pushed_job(const persistence::store& store,
                                            const transaction& request,
                                            const timer_op& op, time_us now) {
  if (op.recurs || op.txn.empty() ||
      op.timer_key != job_partition(op.partition, op.txn))
    return std::nullopt;
  const auto queue =
    read_row<queue_record>(store, key::queue(request.tenant, op.queue));
  if (!queue || !deduplicates_jobs(queue->options))
    return std::nullopt;
  const auto txn = op.dedup_id.nil() ? op.txn : std::string{};
  for (const auto& push : request.pushes)
    if (push.transaction_id == op.txn && push.partition == op.timer_key &&
        push.queue == op.queue)
      return timer_result{timer_status::kept, txn, push.message_id, now};
  const auto partition =
    read_row<uint64_t>(store, key::partition_by_name(queue->id, op.timer_key));
  if (!partition)
    return std::nullopt;
  const stored_blocks blocks{store, queue->id, *partition};
  const auto row = blocks.row().value_or(partition_row{});
  const auto window_us = queue->options.dedup_window_seconds * second_us;
  std::optional<timer_result> out;
  for_each_message_backward(
    blocks, row.rows_from, row.next, [&](const block_message& stored) {
      const auto message = stored.view();
      // A cancelled job can be scheduled again, unless the fire would drop it.
      // So can any job by an operation whose dedup id identifies its repeats.
      const bool is_new_job =
        stored.offset < row.cancelled_end || !op.dedup_id.nil();
      const auto needed_at = is_new_job ? now + op.delay_us : now;
      if (message.created_at + window_us <= needed_at)
        return false;
      if (message.transaction_id == op.txn)
        out = timer_result{timer_status::kept, txn, message.message_id,
                           message.created_at};
      return !out;
    });
  return out;
}

bool misses_due_job(const persistence::store& store, const uuid& tenant,
                    const timer_op& op) {
  if (!op.timer_key.contains('/'))
    return false;
  const auto queue =
    read_row<queue_record>(store, key::queue(tenant, op.queue));
  if (!queue || !queue->options.unordered)
    return false;
  const auto partition =
    read_row<uint64_t>(store, key::partition_by_name(queue->id, op.timer_key));
  const auto row = partition ? stored_blocks{store, queue->id, *partition}.row()
                             : std::nullopt;
  return row && row->cancelled_end < row->next;
}

bool is_repeated_schedule(const persistence::store& store, const uuid& tenant,
                          const timer_op& op, bool has_timer, time_us now) {
  if (op.dedup_id.nil())
    return false;
  const dedup_marks marks{store, tenant, op.dedup_id};
  const auto item = timer_mark(op);
  // The repeat of an earlier operation may have undone the edit.
  if (has_timer && marks.value_of(item) == edit_mark_value)
    return marks.contains(item, now + edit_mark_extension_s * second_us);
  return marks.contains(item, now);
}

std::optional<put_kv> mark_schedule(const persistence::store& store,
                                    const uuid& tenant, const timer_op& op,
                                    const timer_record& timer, time_us now) {
  if (op.dedup_id.nil())
    return std::nullopt;
  const auto window_s =
    read_row<queue_record>(store, key::queue(tenant, op.queue))
      .value_or(queue_record{})
      .options.dedup_window_seconds;
  const bool is_edit = !timer.runs && timer.message_id != op.message_id;
  if (window_s == 0 && !is_edit)
    return std::nullopt;
  const auto ttl_s = std::min<uint64_t>(
    uint64_t{window_s} + (is_edit ? edit_mark_extension_s : 0), UINT32_MAX);
  auto mark = dedup_marks{store, tenant, op.dedup_id}.put(
    timer_mark(op), static_cast<uint32_t>(ttl_s));
  if (is_edit)
    mark.value = slice::own(std::string{edit_mark_value});
  return events::to_effect(mark, tenant, now, 0);
}

} // namespace queen::actors
