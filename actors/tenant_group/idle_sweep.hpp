// The idle actors that a sweep found and has not woken yet. They are woken in
// slices, because unloading them all at once would delay every request behind
// them.

#pragma once

#include <chrono>
#include <deque>

namespace queen::actors {

template <class Handle>
class idle_sweep {
public:
  static constexpr size_t slice_size = 256;
  static constexpr std::chrono::microseconds slice_pause{5000};

  void add(Handle idle) { idle_.push_back(std::move(idle)); }
  bool finished() const { return idle_.empty(); }

  template <class Wake>
  void wake_slice(Wake wake) {
    for (size_t i = 0; i < slice_size && !idle_.empty(); ++i) {
      wake(idle_.front());
      idle_.pop_front();
    }
  }

private:
  std::deque<Handle> idle_;
};

} // namespace queen::actors
