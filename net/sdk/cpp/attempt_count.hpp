// Numbers the attempts under one idempotency key or pop name, so that the
// broker can discard those that the client has abandoned.

#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace queen::client {

struct attempt_count {
  using time_point = std::chrono::steady_clock::time_point;

  /// For the header Queen-Attempt. Above 1, it costs the broker a log entry.
  uint64_t number = 1;
  time_point in_doubt_since = time_point::max();

  bool in_doubt() const { return number > 1; }

  /// Records an attempt that may have taken effect, or may still do so.
  void abandon(time_point sent_at) {
    ++number;
    in_doubt_since = std::min(in_doubt_since, sent_at);
  }
};

} // namespace queen::client
