// How unfairly one machine schedules its actors: by random priorities, with
// slow lanes, and with switches inside handlers. It only decides; the run queue
// carries the decisions out.

#pragma once

#include <array>
#include <cstdint>
#include <random>

namespace queen::sim {

/// The default is a fair schedule.
struct schedule_modes {
  /// Probabilistic concurrency testing (Burckhardt et al., 2010): the ready
  /// actor with the highest random priority runs, and now and then the running
  /// one is starved. Lanes also differ in speed.
  bool priorities = false;
  /// A handler is suspended at one in so many reads and sends; 0: never.
  uint32_t switch_one_in = 0;
};

class schedule_policy {
public:
  explicit schedule_policy(uint64_t seed);

  void set_modes(schedule_modes modes) { modes_ = modes; }
  bool uses_priorities() const { return modes_.priorities; }

  uint64_t priority_of(uint64_t actor) const;
  /// When the chosen actor may take its turn. Call once for each turn.
  int64_t start_of_turn(size_t lane, int64_t now_us);
  /// How long the running handler is suspended at this point; usually 0.
  int64_t suspension_us();

private:
  struct lane_speed {
    int64_t turn_us = 0;
    int64_t free_at = 0;
  };

  /// From `least` to about `least << doublings`, evenly over the magnitudes.
  int64_t draw_duration(int64_t least, uint64_t doublings);

  std::mt19937_64 random_;
  schedule_modes modes_;
  uint64_t salt_ = 0;
  uint64_t turns_ = 0;
  std::array<lane_speed, 8> lanes_;
};

} // namespace queen::sim
