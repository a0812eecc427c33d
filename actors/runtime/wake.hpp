// Timer and passivation messages.

#pragma once

#include "actors/runtime/local_message.hpp"

#include <cstdint>

namespace queen::actors {

struct wake {
  int64_t at = 0; // the requested time
};

/// Tells an actor to exit because it is being unloaded.
struct passivate {};

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::wake)
QUEEN_MESSAGE(queen::actors::passivate)
