// Work that was planned from stored rows holds a pin until it has applied. The
// tenant group delays whatever would change those rows without a vote
// (tenant_group/row_locks.hpp). Any thread may copy or drop a pin.

#pragma once

#include <boost/container/small_vector.hpp>

#include <atomic>
#include <functional>
#include <memory>
#include <utility>

namespace queen::actors {

/// Empty, or issued by a `pin_source`.
class row_pin {
public:
  row_pin() = default;
  bool operator==(const row_pin&) const = default;

private:
  friend class pin_source;
  struct state {
    std::function<void()> on_released;

    ~state() {
      if (on_released)
        on_released();
    }
  };
  explicit row_pin(std::shared_ptr<state> shared) : state_(std::move(shared)) {}

  std::shared_ptr<state> state_;
};
using row_pins = boost::container::small_vector<row_pin, 3>;

/// Issues the pins of one set of rows. Not thread-safe.
class pin_source {
public:
  pin_source() = default;
  // A copy would count as a pin.
  pin_source(pin_source&&) = default;
  pin_source& operator=(pin_source&&) = default;

  [[nodiscard]] row_pin pin() const { return row_pin{state_}; }
  /// If false, the caller sees the writes of all former holders.
  bool is_pinned() const {
    const bool pinned = state_.use_count() > 1; // a relaxed load
    std::atomic_thread_fence(std::memory_order_acquire);
    return pinned;
  }
  /// Ends the source. The thread that drops its last pin calls `on_released`.
  void close(std::function<void()> on_released) && {
    std::exchange(state_, nullptr)->on_released = std::move(on_released);
  }

private:
  std::shared_ptr<row_pin::state> state_ = std::make_shared<row_pin::state>();
};

} // namespace queen::actors
