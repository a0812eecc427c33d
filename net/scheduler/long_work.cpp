#include "net/scheduler/long_work.hpp"

#include <cstddef>
#include <utility>

namespace queen::net {

bool long_work_detector::observe(const std::vector<lane_sample>& samples) {
  // A thread that polls while it waits also uses a little CPU time.
  const auto cpu_min_ns = interval_ns_ / 50;
  lanes_.resize(samples.size());
  bool any_long = false, all_computing = true;
  for (size_t i = 0; i < samples.size(); ++i) {
    const auto& current = samples[i];
    const auto previous = std::exchange(lanes_[i].previous, current);
    if (current.turn == 0 || current.turn != previous.turn) {
      lanes_[i].intervals = 0;
      continue;
    }
    any_long = true;
    ++lanes_[i].intervals;
    // The owner, and so the CPU clock, can change only with a fetch.
    const bool computes = current.fetches != previous.fetches ||
                          current.cpu_ns - previous.cpu_ns >= cpu_min_ns;
    if (!computes || lanes_[i].intervals > intervals_max_)
      all_computing = false;
  }
  return any_long && all_computing;
}

} // namespace queen::net
