// Reads the markers that a worker's `step.once` will ask for, so that they
// travel with the batch and cost no request of their own.

#pragma once

#include "actors/domain/replies.hpp"
#include "persistence/store/store.hpp"

namespace queen::actors {

/// Fills in `batch.markers` from committed state. They are a hint, so a message
/// whose field is missing or cannot be read has none.
void read_once_markers(const persistence::store& store, domain::time_us now,
                       const domain::pop& pop, domain::pop_reply& batch);

} // namespace queen::actors
