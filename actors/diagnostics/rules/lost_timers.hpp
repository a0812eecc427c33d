// Recognizes a workflow run that waits for a timer or a message that no longer
// exists.

#pragma once

#include "actors/domain/rows.hpp"
#include "persistence/store/store.hpp"

namespace queen::actors::diagnostics {

/// Whether the run waits for a timer that neither exists nor has left a message
/// to handle. Dead letters are not considered. The caller reports a record that
/// cannot be decrypted.
/// `stored` is the run's record.
bool has_lost_timer(const persistence::store& store,
                    const domain::queue_record& queue, const std::string& run,
                    const domain::kv_row& stored);

/// The first pending operation of the run whose child has no record, no message
/// to handle and no dead letter. Empty if there is none.
std::string find_lost_child(const persistence::store& store,
                            const domain::queue_record& queue,
                            const std::string& run,
                            const domain::kv_row& stored);

/// Names the message that an open run waits for, although its partition has no
/// message to handle. Empty if there is none. Dead letters are not considered.
std::string find_lost_message(const persistence::store& store,
                              const domain::queue_record& queue,
                              const std::string& run,
                              const domain::kv_row& stored);

} // namespace queen::actors::diagnostics
