// Which keys of row_locks a command needs.

#pragma once

#include "actors/tenant_group/queue_table.hpp"
#include "actors/tenant_group/row_locks.hpp"

namespace queen::actors {

/// The key that the deletion of a queue or consumer group must hold alone.
std::optional<lock_key> deletion_key(const domain::command& command);

/// The key that the transaction must wait for before it is planned, if any.
[[nodiscard]] std::optional<lock_key>
find_blocking_key(const domain::transaction& command, queue_table& queues,
                  row_locks& locks);
/// Precondition: no key blocks the transaction.
void pin_rows(const domain::transaction& command, queue_table& queues,
              row_locks& locks, row_pins& pins);

} // namespace queen::actors
