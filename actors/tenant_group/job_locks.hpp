// Orders the work on one job's name that shares no participant. Pushes and
// replays are one kind; timer operations and cancellations are the other. Each
// kind decides from stored rows that the other writes, so only one kind is in
// flight at a time. Use only inside the tenant group's activation.

#pragma once

#include "actors/tenant_group/lock_keys.hpp"
#include "persistence/store/store.hpp"

namespace queen::actors {

class job_locks {
public:
  job_locks(const domain::transaction& command, queue_table& queues,
            const persistence::store& store);
  explicit job_locks(const domain::cancel_job& command);

  /// The key that the command must wait for, if any.
  [[nodiscard]] std::optional<lock_key> blocking_key(row_locks& locks) const;
  /// Precondition: no key blocks the command.
  void pin(row_locks& locks, row_pins& pins) const;

private:
  struct key_pair {
    lock_key own, opposed;
  };
  void add_push(std::string_view queue, std::string_view name);
  void add_control(std::string_view queue, std::string_view name);
  void add_pushes(const domain::transaction& command, queue_table& queues);

  domain::uuid tenant_;
  std::vector<key_pair> keys_;
};

} // namespace queen::actors
