#include "actors/tenant_group/lock_keys.hpp"

#include <algorithm>

namespace queen::actors {

namespace {

template <class Visitor>
void for_each_shared_key(const domain::transaction& command,
                         queue_table& queues, Visitor visit) {
  const std::string* previous = nullptr;
  for (const auto& op : command.timers) {
    if (!previous || *previous != op.queue)
      visit(lock_key::queue(command.tenant, op.queue));
    previous = &op.queue;
    if (op.ensure)
      visit(lock_key::timer(command.tenant, op));
  }
  for (const auto& letter : command.removed)
    if (!command.is_replay())
      visit(lock_key::dead_letter(letter.id));
    else if (const auto* source = queues.by_id(letter.queue))
      visit(lock_key::queue(command.tenant, source->record.name));
}

// Further creators would keep a waiting `configure` from ever running.
std::optional<lock_key>
find_awaited_creation(const domain::transaction& command, queue_table& queues,
                      const row_locks& locks) {
  const std::string* previous = nullptr;
  for (const auto& push : command.pushes) {
    if (previous && *previous == push.queue)
      continue;
    previous = &push.queue;
    const auto* queue = queues.find(command.tenant, push.queue);
    if (queue && queue->creators > 0 &&
        locks.is_locked(lock_key::creation(queue->record.id)))
      return lock_key::creation(queue->record.id);
  }
  return std::nullopt;
}

} // namespace

std::optional<lock_key> find_blocking_key(const domain::transaction& command,
                                          queue_table& queues,
                                          row_locks& locks) {
  auto locked = find_awaited_creation(command, queues, locks);
  for_each_shared_key(command, queues, [&](const lock_key& key) {
    if (locks.is_locked(key))
      locked = key;
  });
  if (locked)
    return locked;
  for (const auto& op : command.timers)
    if (op.fire && !locks.drain(lock_key::timer(command.tenant, op)))
      return lock_key::timer(command.tenant, op);
  if (!command.key_id.nil() && !locks.drain(lock_key::request(command.key_id)))
    return lock_key::request(command.key_id);
  return std::nullopt;
}

std::optional<lock_key> deletion_key(const domain::command& command) {
  if (const auto* deletion = std::get_if<domain::delete_queue>(&command))
    return lock_key::queue(deletion->tenant, deletion->queue);
  const auto* move = std::get_if<domain::move_group>(&command);
  if (!move || move->dry_run || move->to != domain::group_target::nowhere)
    return std::nullopt;
  return move->queue ? lock_key::claims(move->tenant, *move->queue, move->group)
                     : lock_key::all_claims(move->tenant, move->group);
}

void pin_rows(const domain::transaction& command, queue_table& queues,
              row_locks& locks, row_pins& pins) {
  for_each_shared_key(command, queues, [&](const lock_key& key) {
    pins.push_back(locks.pin(key));
  });
  const bool deduplicates =
    std::any_of(command.pushes.begin(), command.pushes.end(),
                [](const auto& push) { return !push.has_generated_id(); });
  if (!command.kv.empty() || !command.timers.empty() || deduplicates)
    pins.push_back(locks.pin(lock_key::expiry()));
}

} // namespace queen::actors
