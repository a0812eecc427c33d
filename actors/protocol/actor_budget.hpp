// Bounds the partition and lease actors that a node keeps loaded. Shared by its
// Raft groups; thread-safe.

#pragma once

#include "actors/runtime/local_message.hpp"

#include <atomic>
#include <cstddef>
#include <cstdint>

namespace queen::actors {

/// What an idle actor is charged: its CAF state, its own, and its registry
/// entry.
inline constexpr size_t loaded_actor_bytes = 4096;

struct actor_budget {
  size_t actors_max = SIZE_MAX;
  /// A Raft group evicts only its own actors, and only above this many, so
  /// another group's idle actors cannot crowd it out.
  size_t group_share = SIZE_MAX;
  std::atomic<size_t> actors{0};
};

/// Asks an actor to offer passivation as soon as it has nothing in flight.
struct evict {
  bool forced = false; // even if it is expensive to load again
};

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::evict)
