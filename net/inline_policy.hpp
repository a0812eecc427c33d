// Whether the thread that has read some calls runs their actors and syncs their
// entries itself ("inline"), or hands them to the pool. To wake other threads,
// and to be woken by them, costs more than a few small calls do; many or large
// ones are done sooner by several threads. Pure: time is what it is told.

#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

namespace queen::net {

class inline_policy {
public:
  using time_point = std::chrono::steady_clock::time_point;
  using duration = std::chrono::steady_clock::duration;

  /// One round of actors, sync and answers ends after this, and the pool has
  /// the rest.
  static constexpr std::chrono::milliseconds round_max{5};
  /// In one round, where a single thread serves all clients.
  static constexpr size_t batch_max = 32;

  enum class next : uint8_t {
    hand_over, // to the pool
    read_on,   // more calls may be there for the same sync: ask again then
    run        // here; `ran` is due afterwards
  };

  /// Without `batches` only a lone call runs inline.
  explicit inline_policy(bool batches) : batches_(batches) {}

  /// At the end of a turn of the io loop: `read` calls are not handed over yet,
  /// and `open` ones are unanswered, those that are parked aside.
  next decide(size_t read, size_t open, time_point now);
  void ran(time_point begun, time_point ended);
  /// So many calls may run inline together at this time.
  size_t calls_max(time_point now) const;

private:
  bool batches_;
  size_t read_ = 0;  // at the last decision, if it was to read on
  size_t batch_ = 0; // of the last round
  duration mean_{};  // of the last rounds of several calls
  time_point none_until_{}, no_batches_until_{};
};

} // namespace queen::net
