// The world as an actor may know it: time, chance, and how the few actors that
// may block are run. The product gives the real ones, the simulator its own;
// nothing else in actors/ or raft/ reads a clock or a random device.

#pragma once

#include "actors/domain/ids.hpp"
#include "actors/group/moved_clock.hpp"

#include <algorithm>
#include <cstdint>

namespace queen::actors {

class environment {
public:
  virtual ~environment() = default;
  /// Wall clock, microseconds since the Unix epoch. May jump.
  virtual int64_t wall_us() = 0;
  /// Steady clock, microseconds from any origin. Never jumps.
  virtual int64_t steady_us() = 0;
  /// Null: time runs. Else leases, delays and timers go by this clock, which a
  /// test moves.
  virtual moved_clock* moved() { return nullptr; }
  /// The steady clock that they go by.
  int64_t broker_us() {
    auto by_hand = moved();
    return by_hand ? by_hand->now_us() : steady_us();
  }
  virtual uint64_t random() = 0;
  /// True: actors that block on the disk get a thread of their own.
  virtual bool threads() const = 0;

  domain::uuid new_uuid() { return new_uuid(wall_us()); }
  domain::uuid new_uuid(int64_t at_wall_us) {
    return domain::make_uuid_v7(at_wall_us / 1000, random(), random());
  }
};

} // namespace queen::actors
