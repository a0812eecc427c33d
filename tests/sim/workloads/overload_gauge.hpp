// Tells clients that do not wait for responses when to send less.
//
// The slowest schedule runs 1,000 turns per second, so with dozens of open pops
// each part of a seek takes seconds. The load then drops to a bound. It does
// not stop, so that a seek which it starves is still noticed.

#pragma once

#include "tests/sim/world.hpp"

#include <algorithm>

namespace queen::sim {

class overload_gauge {
public:
  explicit overload_gauge(const world& cluster) : cluster_(cluster) {}

  /// Call several times per second.
  bool is_overloaded() {
    const auto open = cluster_.open_requests();
    if (std::ranges::none_of(open, [](const auto& request) {
          return std::holds_alternative<domain::move_group>(*request.second);
        }))
      no_open_seek_at_ = cluster_.now_us();
    return cluster_.now_us() - no_open_seek_at_ > second &&
           open.size() > open_requests_max;
  }

private:
  static constexpr size_t open_requests_max = 16; // while the seeks are behind

  const world& cluster_;
  int64_t no_open_seek_at_ = 0;
};

} // namespace queen::sim
