// The one message of time: something the receiver asked to be woken for is due.

#pragma once

#include <caf/allowed_unsafe_message_type.hpp>

#include <cstdint>

namespace queen::actors {

struct wake {
  int64_t at = 0; // the time that was asked for
};

/// Time to leave memory.
struct passivate {};

} // namespace queen::actors

CAF_ALLOW_UNSAFE_MESSAGE_TYPE(queen::actors::wake)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(queen::actors::passivate)
