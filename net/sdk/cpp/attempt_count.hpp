// Numbers the attempts under one idempotency key or pop name, so that the
// broker can discard those that the client has abandoned.

#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

namespace queen::client {

struct attempt_count {
  using time_point = std::chrono::steady_clock::time_point;

  /// For the header Queen-Attempt. Above 1, it costs the broker a log entry.
  uint64_t number = 1;
  time_point in_doubt_since = time_point::max();
  /// Set for a write that only its stored response keeps from applying twice.
  bool expires = false;
  std::optional<std::chrono::system_clock::time_point> sent_at_wall = {};

  bool in_doubt() const { return number > 1; }

  /// Requires `in_doubt`. It also reads the wall clock, because the steady one
  /// stands still in a suspended machine.
  std::chrono::milliseconds doubt_age() const {
    using namespace std::chrono;
    const auto wall = system_clock::now();
    return std::max(ceil<milliseconds>(steady_clock::now() - in_doubt_since),
                    ceil<milliseconds>(wall - sent_at_wall.value_or(wall)));
  }

  /// Precedes each attempt. False if the broker may no longer recognize it as a
  /// repeat: it stores a response for ten minutes, and may hold a repeat for
  /// one.
  bool begin() {
    if (!in_doubt())
      sent_at_wall = std::chrono::system_clock::now();
    return !expires || !in_doubt() || doubt_age() < std::chrono::minutes{9};
  }

  /// Records an attempt that may have taken effect, or may still do so.
  void abandon(time_point sent_at) {
    ++number;
    in_doubt_since = std::min(in_doubt_since, sent_at);
  }
};

} // namespace queen::client
