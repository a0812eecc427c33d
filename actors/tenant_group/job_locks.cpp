#include "actors/tenant_group/job_locks.hpp"

#include "actors/domain/stored_rows.hpp"

namespace queen::actors {

job_locks::job_locks(const domain::transaction& command, queue_table& queues,
                     const persistence::store& store)
  : tenant_(command.tenant) {
  if (command.job) // its `cancel_job` holds the pin
    return;
  for (const auto& op : command.timers) {
    if (!op.timer_key.contains('/'))
      continue;
    // A missing queue may be created as unordered while this is in flight.
    const auto* queue = queues.find(tenant_, op.queue);
    if (!queue || queue->record.options.unordered)
      add_control(op.queue, op.timer_key);
  }
  if (!command.is_replay()) {
    add_pushes(command, queues);
    return;
  }
  const auto& letter = command.removed.front();
  const auto* source = queues.by_id(letter.queue);
  if (source && source->record.options.unordered)
    if (const auto row = domain::read_row<domain::dead_letter_row>(
          store, domain::key::dead_letter(letter.queue, letter.id)))
      add_push(source->record.name, row->partition_name);
}

job_locks::job_locks(const domain::cancel_job& command)
  : tenant_(command.tenant) {
  add_control(command.queue, command.name);
}

void job_locks::add_pushes(const domain::transaction& command,
                           queue_table& queues) {
  const queue_table::entry* queue = nullptr;
  for (const auto& push : command.pushes) {
    if (push.has_generated_id())
      continue;
    if (!queue || queue->record.name != push.queue)
      queue = queues.find(tenant_, push.queue);
    if (queue && queue->record.options.unordered)
      add_push(push.queue,
               domain::job_partition(push.partition, push.transaction_id));
  }
}

void job_locks::add_push(std::string_view queue, std::string_view name) {
  keys_.push_back({lock_key::job_push(tenant_, queue, name),
                   lock_key::job_control(tenant_, queue, name)});
}

void job_locks::add_control(std::string_view queue, std::string_view name) {
  keys_.push_back({lock_key::job_control(tenant_, queue, name),
                   lock_key::job_push(tenant_, queue, name)});
}

std::optional<lock_key> job_locks::blocking_key(row_locks& locks) const {
  for (const auto& [own, opposed] : keys_) {
    if (locks.is_locked(own)) // the other kind is waiting, and goes first
      return own;
    if (!locks.drain(opposed))
      return opposed;
  }
  return std::nullopt;
}

void job_locks::pin(row_locks& locks, row_pins& pins) const {
  for (const auto& key : keys_)
    pins.push_back(locks.pin(key.own));
}

} // namespace queen::actors
