// Decides whether a job's name is taken across timers and messages. A scheduled
// job is a one-time timer of an unordered queue whose key is the job's name.
// The tenant group's job_locks keep the rows that are read here current.

#pragma once

#include "actors/domain/rows.hpp"
#include "persistence/store/store.hpp"

namespace queen::actors {

/// The message id of the scheduled job that a push of `request` repeats. The
/// push must have the job's full name as its partition.
std::optional<domain::uuid> find_scheduled_job(
  const persistence::store& store, const domain::transaction& request,
  const domain::push_item& push, const domain::queue_options& options);

/// The result of an `ensure` without a stored timer, if it repeats a job that
/// is already a message. If the operation has a dedup id, the result has no
/// `txn`, which tells it from the `kept` of a timer that is still to fire.
std::optional<domain::timer_result>
find_pushed_job(const persistence::store& store,
                const domain::transaction& request, const domain::timer_op& op,
                domain::time_us now);

/// Whether a cancellation that found no timer names a job that has left its
/// timer, and has not been cancelled since.
bool misses_due_job(const persistence::store& store, const domain::uuid& tenant,
                    const domain::timer_op& op);

/// Whether the operation's dedup id has scheduled this timer within the queue's
/// dedup window. The timer may have been cancelled or replaced since. If the
/// operation was an edit and the timer is gone, the window is a week longer.
bool is_repeated_schedule(const persistence::store& store,
                          const domain::uuid& tenant,
                          const domain::timer_op& op, bool has_timer,
                          domain::time_us now);
/// The effect that records that id, after `op` has stored `timer`. None without
/// an id, or if it would expire at once.
std::optional<domain::put_kv> mark_schedule(const persistence::store& store,
                                            const domain::uuid& tenant,
                                            const domain::timer_op& op,
                                            const domain::timer_record& timer,
                                            domain::time_us now);

} // namespace queen::actors
