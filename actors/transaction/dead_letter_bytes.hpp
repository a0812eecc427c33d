// A dead letter's effect only names its message, but every node copies the
// message when it applies the entry, and holds all copies of an entry at once.

#pragma once

#include "actors/domain/effects.hpp"
#include "persistence/store/store.hpp"

#include <span>

namespace queen::actors {

/// Whether the effects file several dead letters whose messages have more than
/// `bytes_max` together. A single one has already fitted into an entry.
bool dead_letters_exceed(const persistence::store& store,
                         std::span<const domain::effect> effects,
                         uint64_t bytes_max);

} // namespace queen::actors
