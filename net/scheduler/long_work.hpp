// Tells a lane that computes for long from one that is blocked or hangs. The
// decision is pure; one thread owns a detector and passes it periodic samples.

#pragma once

#include <cstdint>
#include <vector>

namespace queen::net {

struct lane_sample {
  /// Changes whenever a thread fetches the lane's ready actors, unless they
  /// are so many that the last one waits for long. 0: no thread owns the lane.
  uint64_t turn = 0;
  int64_t cpu_ns = 0; // of the thread that owns it
  uint64_t fetches = 0;
};

class long_work_detector {
public:
  /// A turn that lasts for more than `intervals_max` counts as a hang.
  long_work_detector(int64_t interval_ns, uint64_t intervals_max)
    : interval_ns_(interval_ns), intervals_max_(intervals_max) {}

  /// Whether a turn has lasted since the previous samples, and all such turns
  /// are computing.
  bool observe(const std::vector<lane_sample>& samples);

private:
  struct lane {
    lane_sample previous;
    uint64_t intervals = 0; // in the same turn
  };

  int64_t interval_ns_;
  uint64_t intervals_max_;
  std::vector<lane> lanes_;
};

} // namespace queen::net
