// How long a node waits before it resends the requests that its leader has
// returned. A leader that is deposed, or cannot serve yet, returns them at
// once, and resends share a connection with the catch-up that it may be waiting
// for. Pure.

#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

namespace queen::actors {

class resend_backoff {
public:
  static constexpr int64_t shortest_us = 5'000, longest_us = 100'000;

  /// The pause for requests that have just come back: a tenth of the time for
  /// which the leader has kept returning them.
  int64_t pause_us(int64_t now_us) {
    if (!resent_us_ || now_us - *resent_us_ > longest_us)
      since_us_ = now_us;
    const auto pause =
      std::clamp((now_us - since_us_) / 10, shortest_us, longest_us);
    resent_us_ = now_us + pause;
    return pause;
  }

private:
  int64_t since_us_ = 0;
  std::optional<int64_t> resent_us_; // when the last pause ends
};

} // namespace queen::actors
