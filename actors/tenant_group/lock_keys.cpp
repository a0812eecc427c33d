#include "actors/tenant_group/lock_keys.hpp"

namespace queen::actors {

namespace {

enum class locked_rows : uint8_t {
  queue = 1,
  timer,
  subscription,
  claims,
  all_claims,
  job_push,
  job_control,
  creation,
  expiry,
  cleanup
};

domain::uuid make_lock_key(locked_rows kind, const domain::uuid& tenant = {},
                           uint64_t hash = 0) {
  auto key = mix_into(tenant, hash);
  key.bytes[sizeof hash] ^= static_cast<uint8_t>(kind);
  return key;
}

// A purge shares the ids of its dead letters. A replay has its letter's id as
// its idempotency key, and so holds it alone.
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
      visit(letter.id);
    else if (const auto* source = queues.by_id(letter.queue))
      visit(lock_key::queue(command.tenant, source->record.name));
}

// Further creators would keep a waiting `configure` from ever running.
std::optional<domain::uuid>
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

domain::uuid lock_key::queue(const domain::uuid& tenant,
                             std::string_view name) {
  return make_lock_key(locked_rows::queue, tenant, domain::id_hash(name));
}

domain::uuid lock_key::timer(const domain::uuid& tenant,
                             const domain::timer_op& op) {
  return make_lock_key(locked_rows::timer, tenant,
                       domain::id_hash(op.queue, op.timer_key));
}

domain::uuid lock_key::subscription(const domain::uuid& tenant,
                                    std::string_view source) {
  return make_lock_key(locked_rows::subscription, tenant,
                       domain::id_hash(source));
}

domain::uuid lock_key::claims(domain::queue_id queue, std::string_view group) {
  return make_lock_key(locked_rows::claims, {}, domain::id_hash(group) + queue);
}

domain::uuid lock_key::all_claims(const domain::uuid& tenant,
                                  std::string_view group) {
  return make_lock_key(locked_rows::all_claims, tenant, domain::id_hash(group));
}

domain::uuid lock_key::job_push(const domain::uuid& tenant,
                                std::string_view queue, std::string_view name) {
  return make_lock_key(locked_rows::job_push, tenant,
                       domain::id_hash(queue, name));
}

domain::uuid lock_key::job_control(const domain::uuid& tenant,
                                   std::string_view queue,
                                   std::string_view name) {
  return make_lock_key(locked_rows::job_control, tenant,
                       domain::id_hash(queue, name));
}

domain::uuid lock_key::creation(domain::queue_id queue) {
  return make_lock_key(locked_rows::creation, {}, queue);
}

domain::uuid lock_key::expiry() {
  return make_lock_key(locked_rows::expiry);
}

domain::uuid lock_key::cleanup() {
  return make_lock_key(locked_rows::cleanup);
}

std::optional<domain::uuid>
find_blocking_key(const domain::transaction& command, queue_table& queues,
                  row_locks& locks) {
  auto locked = find_awaited_creation(command, queues, locks);
  for_each_shared_key(command, queues, [&](const domain::uuid& key) {
    if (locks.is_locked(key))
      locked = key;
  });
  if (locked)
    return locked;
  for (const auto& op : command.timers)
    if (op.fire && !locks.drain(lock_key::timer(command.tenant, op)))
      return lock_key::timer(command.tenant, op);
  if (!command.key_id.nil() && !locks.drain(command.key_id))
    return command.key_id;
  return std::nullopt;
}

std::optional<domain::uuid> deletion_key(const domain::command& command,
                                         queue_table& queues) {
  if (const auto* deletion = std::get_if<domain::delete_queue>(&command))
    return lock_key::queue(deletion->tenant, deletion->queue);
  const auto* move = std::get_if<domain::move_group>(&command);
  if (!move || move->dry_run || move->to != domain::group_target::nowhere)
    return std::nullopt;
  if (!move->queue)
    return lock_key::all_claims(move->tenant, move->group);
  if (const auto* queue = queues.find(move->tenant, *move->queue))
    return lock_key::claims(queue->record.id, move->group);
  return std::nullopt;
}

void pin_rows(const domain::transaction& command, queue_table& queues,
              row_locks& locks, row_pins& pins) {
  for_each_shared_key(command, queues, [&](const domain::uuid& key) {
    pins.push_back(locks.pin(key));
  });
  if (!command.kv.empty())
    pins.push_back(locks.pin(lock_key::expiry()));
}

} // namespace queen::actors
