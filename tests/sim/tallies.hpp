// Recounts a queue's tally, marks and index from its cursors, subscriptions and
// messages.

#pragma once

#include "actors/domain/rows.hpp"
#include "persistence/store/store.hpp"
#include "tests/sim/checkers/history.hpp"

namespace queen::sim {

/// Empty unless the queue has a complete tally that is wrong.
complaints check_tally(const persistence::store& store,
                       const domain::queue_record& queue);

} // namespace queen::sim
