// A workflow run that has lost a timer or a message looks healthy, so the entry
// that deletes a timer or a dead letter of a run, or moves its cursor, also
// marks the run for the diagnostic rules. A mark is stored like an audit event.

#pragma once

#include "actors/domain/rows.hpp"
#include "persistence/store/store.hpp"

namespace queen::actors {

/// The marks to write with the transaction. `letter_queue` is the queue of the
/// dead letters that it removes, or null.
std::vector<domain::kv_op>
mark_disturbed_runs(const persistence::store& store,
                    const domain::transaction& command,
                    const domain::queue_record* letter_queue);

/// The mark to write when a seek moves `group` in a partition. Returns nothing
/// unless that is the consumer group of a workflow, and the run is open.
std::optional<domain::kv_op> mark_moved_run(const persistence::store& store,
                                            const domain::queue_record& queue,
                                            std::string_view group,
                                            domain::partition_id partition);

/// The prefix of a queue's marks. The run's id follows it.
std::string disturbed_runs_prefix(const domain::queue_record& queue);

} // namespace queen::actors
