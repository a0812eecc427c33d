// Tells whether retention or a cancellation has removed messages from the range
// that a seek is to deliver. Reads committed state, on any thread.

#pragma once

#include "actors/domain/resources/consumer_groups.hpp"
#include "persistence/store/store.hpp"

namespace queen::actors {

/// Empty if the command names no time or offset, or no queue that exists.
std::optional<domain::seek_gaps> find_seek_gaps(const persistence::store& store,
                                                const domain::move_group& seek);

} // namespace queen::actors
