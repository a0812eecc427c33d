// Whether the leader of a Raft group encrypts everything, and with which key,
// as of its last proposal. It holds for one epoch, because proposals may be
// lost when a leadership ends. Thread-safe.

#pragma once

#include <atomic>
#include <cstdint>
#include <optional>

namespace queen::actors {

class encryption_switch {
public:
  /// Epochs start at 1.
  void turn_on(uint64_t epoch, uint32_t key_id) {
    state_ = epoch << 32 | key_id;
  }

  /// Empty while the switch is off.
  std::optional<uint32_t> key_in(uint64_t epoch) const {
    const auto state = state_.load();
    if (state == 0 || state >> 32 != (epoch & UINT32_MAX))
      return std::nullopt;
    return static_cast<uint32_t>(state);
  }

private:
  std::atomic<uint64_t> state_{0};
};

} // namespace queen::actors
