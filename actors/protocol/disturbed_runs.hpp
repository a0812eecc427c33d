// A workflow run that has lost a timer looks healthy, so the entry that deletes
// a timer or a dead letter of a run also marks the run for the diagnostic
// rules. A mark is stored like an audit event.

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

/// The prefix of a queue's marks. The run's id follows it.
std::string disturbed_runs_prefix(const domain::queue_record& queue);

} // namespace queen::actors
