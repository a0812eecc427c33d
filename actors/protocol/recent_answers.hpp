// The arrival times of the latest attempts that one leader has answered without
// storing a result. They stand in for fences during a freeze that is too short
// for the leader to notice. Thread-safe.

#pragma once

#include "actors/domain/ids.hpp"

#include <algorithm>
#include <map>
#include <mutex>
#include <utility>

namespace queen::actors {

class recent_answers {
public:
  /// It remembers at least so many ids, and at most twice as many.
  static constexpr size_t capacity = 32768;

  void add(const domain::uuid& id, domain::time_us received_at) {
    const std::lock_guard lock{mutex_};
    if (newer_.size() == capacity)
      older_ = std::exchange(newer_, {});
    auto& time = newer_[id];
    time = std::max(time, received_at);
  }
  /// 0 if none is remembered.
  domain::time_us latest(const domain::uuid& id) const {
    const std::lock_guard lock{mutex_};
    domain::time_us time = 0;
    for (const auto* times : {&older_, &newer_})
      if (const auto found = times->find(id); found != times->end())
        time = std::max(time, found->second);
    return time;
  }

private:
  mutable std::mutex mutex_;
  std::map<domain::uuid, domain::time_us> older_, newer_;
};

} // namespace queen::actors
