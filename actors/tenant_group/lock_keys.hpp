// The keys of row_locks, and which of them a transaction needs. Keys are
// hashes, and a collision only causes waiting.

#pragma once

#include "actors/tenant_group/queue_table.hpp"
#include "actors/tenant_group/row_locks.hpp"

namespace queen::actors {

namespace lock_key {

/// The timers, dead letters and subscriptions of a queue. Exclusive for its
/// deletion.
domain::uuid queue(const domain::uuid& tenant, std::string_view name);
/// The contents of a timer, which `ensure` pins. Exclusive for a fire.
domain::uuid timer(const domain::uuid& tenant, const domain::timer_op& op);
/// Pinned by a subscription in flight that may reach back to stored messages.
/// `source` is the name of a queue or of a label selector.
domain::uuid subscription(const domain::uuid& tenant, std::string_view source);
/// Pinned by a consumer group's claims in flight, in one queue and in all.
/// Exclusive for the deletion of the group, which finds only stored cursors.
domain::uuid claims(domain::queue_id queue, std::string_view group);
domain::uuid all_claims(const domain::uuid& tenant, std::string_view group);
/// The two kinds of work on a job's name: see job_locks.hpp.
domain::uuid job_push(const domain::uuid& tenant, std::string_view queue,
                      std::string_view name);
domain::uuid job_control(const domain::uuid& tenant, std::string_view queue,
                         std::string_view name);
/// Locked while a `configure` waits for the pushes that have planned its queue.
domain::uuid creation(domain::queue_id queue);
/// Pinned by every KV transaction. A sweep follows those that preceded it.
domain::uuid expiry();
/// Pinned by seeks, changes of subscriptions and new change indexes. Exclusive
/// for the janitor's entry.
domain::uuid cleanup();

} // namespace lock_key

/// The key that the deletion of a queue or consumer group must hold alone.
std::optional<domain::uuid> deletion_key(const domain::command& command,
                                         queue_table& queues);

/// The key that the transaction must wait for before it is planned, if any.
[[nodiscard]] std::optional<domain::uuid>
find_blocking_key(const domain::transaction& command, queue_table& queues,
                  row_locks& locks);
/// Precondition: no key blocks the transaction.
void pin_rows(const domain::transaction& command, queue_table& queues,
              row_locks& locks, row_pins& pins);

} // namespace queen::actors
