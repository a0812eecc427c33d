// What HTTP adds to a simulated request, apart from its command.

#pragma once

#include "actors/domain/ids.hpp"

namespace queen::sim {

struct envelope {
  /// The body arrives this long after the node has read the first bytes.
  int64_t body_delay_us = 0;
  /// For so long before the first bytes, the connection was open and silent.
  int64_t silence_us = 0;
  /// From `Queen-Attempt`, for commands without a key. Nil and 0: no header.
  domain::uuid call_id = {};
  uint64_t call_attempt = 0;
};

} // namespace queen::sim
