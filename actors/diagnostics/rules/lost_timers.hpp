// Recognizes a workflow run that waits for a timer that no longer exists.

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

} // namespace queen::actors::diagnostics
