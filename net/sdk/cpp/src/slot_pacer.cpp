#include "net/sdk/cpp/src/slot_pacer.hpp"

#include <algorithm>
#include <utility>

namespace queen::sdk {

namespace {

constexpr std::chrono::milliseconds pacer_patience_min{5};
constexpr std::chrono::milliseconds pacer_patience_max{50};
/// Covers the quick parts of a handler that is slow in only one place.
constexpr int slow_run_penalty = 3;

} // namespace

slot_pacer::clock::duration slot_pacer::patience() const {
  return std::clamp<clock::duration>(4 * round_trip_, pacer_patience_min,
                                     pacer_patience_max) +
         8 * wake_up_delay_;
}

void slot_pacer::record_wake_up(size_t slot) {
  std::lock_guard lock{mutex_};
  auto now = clock::now();
  auto delay = now - std::exchange(slots_.at(slot).since, now);
  wake_up_delay_ +=
    (std::min<clock::duration>(delay, pacer_patience_max) - wake_up_delay_) /
    32;
}

void slot_pacer::record_round_trip(clock::duration length) {
  std::lock_guard lock{mutex_};
  round_trip_ +=
    (std::min<clock::duration>(length, pacer_patience_max) - round_trip_) / 4;
}

void slot_pacer::enter(size_t slot, phase next) {
  std::lock_guard lock{mutex_};
  auto now = clock::now();
  auto& state = slots_.at(slot);
  if (state.current == phase::running)
    state.penalty = now - state.since > patience()
                      ? slow_run_penalty
                      : std::max(state.penalty - 1, 0);
  state.current = next;
  state.since = now;
  if (next != phase::running && awaited_until(false) <= now)
    settled_.notify_all();
}

slot_pacer::clock::time_point
slot_pacer::awaited_until(bool include_reading) const {
  clock::time_point latest;
  for (auto& state : slots_)
    if (state.penalty == 0 &&
        (state.current == phase::running ||
         (include_reading && state.current == phase::reading)))
      latest = std::max(latest, state.since);
  return latest + patience();
}

void slot_pacer::await_slots(bool include_reading) {
  std::unique_lock lock{mutex_};
  // Slots with long batches keep reading, so the wait needs a limit of its own.
  auto limit = clock::now() + 2 * patience();
  for (;;) {
    auto until = std::min(limit, awaited_until(include_reading));
    if (until <= clock::now())
      return;
    settled_.wait_until(lock, until);
  }
}

} // namespace queen::sdk
