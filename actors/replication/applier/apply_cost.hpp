// Estimates the work of applying an entry, in units of an effect that writes a
// few rows. Some effects stand for a whole slice of background work.

#pragma once

#include "actors/domain/effects.hpp"

namespace queen::actors {

/// The applier yields after this much work, so that a long replay does not hold
/// up other actors, above all Raft's heartbeats.
inline constexpr size_t apply_cost_per_activation = 1024;

size_t apply_cost(const domain::log_entry& entry);

} // namespace queen::actors
