#include "actors/protocol/disturbed_runs.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/protocol/events.hpp"

namespace queen::actors {

using namespace domain;

namespace {

using events::disturbed_namespace;

kv_op disturbed_mark(const std::string& queue, const std::string& run) {
  kv_op mark;
  mark.kind = kv_op_kind::put;
  mark.ns = disturbed_namespace;
  mark.key = queue + "/" + run;
  mark.value = slice::own("true");
  return mark;
}

} // namespace

std::vector<kv_op> mark_disturbed_runs(const persistence::store& store,
                                       const transaction& command,
                                       const queue_record* letter_queue) {
  std::vector<kv_op> marks;
  // A worker cancels timers together with an ack or a push.
  if (!command.acks.empty() || !command.pushes.empty() || command.failed_fire)
    return marks;
  for (const auto& op : command.timers)
    if (op.kind == timer_op_kind::cancel && op.queue.starts_with("wf."))
      if (const auto timer = read_row<timer_record>(
            store, key::timer(command.tenant, op.queue, op.timer_key)))
        marks.push_back(disturbed_mark(op.queue, timer->partition));
  if (letter_queue && letter_queue->name.starts_with("wf."))
    for (const auto& [queue, id] : command.removed)
      if (const auto letter =
            read_row<dead_letter_row>(store, key::dead_letter(queue, id)))
        marks.push_back(
          disturbed_mark(letter_queue->name, letter->partition_name));
  return marks;
}

std::optional<kv_op> mark_moved_run(const persistence::store& store,
                                    const queue_record& queue,
                                    std::string_view group,
                                    partition_id partition) {
  if (group != "workflow" || !queue.name.starts_with("wf."))
    return std::nullopt;
  const auto row =
    read_row<partition_row>(store, key::partition(queue.id, partition));
  if (!row)
    return std::nullopt;
  // Ended and unstarted records have an expiry. Their marks would use up the
  // number that the diagnostic rules read.
  const auto record =
    read_row<kv_row>(store, key::kv(queue.tenant, queue.name, row->name));
  if (!record || record->expires_at != 0)
    return std::nullopt;
  return disturbed_mark(queue.name, row->name);
}

std::string disturbed_runs_prefix(const queue_record& queue) {
  return key::kv(events::storage_tenant(queue.tenant), disturbed_namespace,
                 queue.name + "/")
    .str();
}

} // namespace queen::actors
