// Gives a worker's threads what an event loop's tick gives its tasks: a merged
// request leaves once the slots that are about to join it have done so. Slots
// with slow handlers are not awaited. Thread-safe.

#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <vector>

namespace queen::sdk {

class slot_pacer {
public:
  enum class phase : uint8_t {
    running, // on its way to its next request
    reading, // waits for a read, and then goes on running
    waiting  // for anything else
  };

  explicit slot_pacer(size_t slots) : slots_(slots) {}

  void enter(size_t slot, phase next);
  /// A slot is awaited for a few round trips, since merging saves no more.
  void record_round_trip(std::chrono::steady_clock::duration length);
  /// Called by a slot's thread when it resumes after another thread has set it
  /// running. On a busy machine, slots are awaited for longer.
  void record_wake_up(size_t slot);
  /// Blocks while slots are about to make a request. With `include_reading`,
  /// those in a read count too, because their commit may follow it.
  void await_slots(bool include_reading);

private:
  using clock = std::chrono::steady_clock;

  struct slot_state {
    phase current = phase::waiting;
    clock::time_point since = {};
    /// The slot is not awaited for this many further runs.
    int penalty = 0;
  };

  clock::duration patience() const;
  clock::time_point awaited_until(bool include_reading) const;

  std::mutex mutex_;
  std::condition_variable settled_;
  std::vector<slot_state> slots_;
  // Moving averages.
  clock::duration round_trip_{0};
  clock::duration wake_up_delay_{0};
};

} // namespace queen::sdk
