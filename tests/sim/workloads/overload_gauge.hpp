// Tells clients that do not wait for responses when to send less.
//
// The slowest schedule runs 1,000 turns per second, so with dozens of open pops
// each part of a seek takes seconds. The load then drops to a bound. It does
// not stop, so that a seek which it starves is still noticed.

#pragma once

#include "tests/sim/world.hpp"

namespace queen::sim {

class overload_gauge {
public:
  explicit overload_gauge(const world& cluster) : cluster_(cluster) {}

  size_t open_seeks() const {
    size_t count = 0;
    for (const auto& [name, command] : cluster_.open_requests())
      count += std::holds_alternative<domain::move_group>(*command) ? 1 : 0;
    return count;
  }

  /// Call several times per second.
  bool is_overloaded() {
    if (open_seeks() == 0)
      no_open_seek_at_ = cluster_.now_us();
    return cluster_.now_us() - no_open_seek_at_ > second &&
           cluster_.open_requests().size() > open_requests_max;
  }

private:
  static constexpr size_t open_requests_max = 16; // while the seeks are behind

  const world& cluster_;
  int64_t no_open_seek_at_ = 0;
};

} // namespace queen::sim
