// Measures the cluster clock's offset from the wall clock, for each entry that
// a leader writes. Part of the raft actor, on its thread.

#pragma once

#include "actors/protocol/group_status.hpp"
#include "actors/runtime/environment.hpp"

#include <cstdlib>

namespace queen::actors {

class clock_offset_meter {
public:
  /// Zero if the offset is only noise.
  int64_t measure(const group_status& status, environment& env) {
    const auto ahead_us = status.clock_ahead.load();
    if (ahead_us == 0 || env.manual())
      return 0;
    const auto steady_us = env.steady_us();
    const auto wall_ahead_us = env.wall_us() - steady_us;
    if (std::abs(wall_ahead_us - wall_ahead_us_) > noise_us)
      stepped_at_us_ = steady_us;
    wall_ahead_us_ = wall_ahead_us;
    auto offset_us = status.clock.offset_us();
    if (steady_us < stepped_at_us_ + median_delay_us) {
      // Read again, because a pause between two readings looks like a step.
      const auto own_us = env.steady_us() + ahead_us - env.wall_us();
      if (std::abs(own_us) > std::abs(offset_us))
        offset_us = own_us;
    }
    return std::abs(offset_us) > noise_us ? offset_us : 0;
  }

private:
  static constexpr int64_t noise_us = 2 * cluster_clock::tolerance_us;
  /// The voters' median shows a step only after their next reports. For this
  /// long after a step, the leader's own wall clock therefore counts too.
  static constexpr int64_t median_delay_us = 5'000'000;

  int64_t wall_ahead_us_ = 0; // of the steady clock, at the last entry
  int64_t stepped_at_us_ = 0; // on the steady clock
};

} // namespace queen::actors
