// Counters by queue that the leader's actors add to, and that the metrics read.
// They count since the node started. Thread-safe.

#pragma once

#include "actors/domain/ids.hpp"

#include <compare>
#include <map>
#include <mutex>
#include <string>

namespace queen::actors {

class queue_counters {
public:
  struct series {
    domain::uuid tenant;
    std::string queue, group = {};

    auto operator<=>(const series&) const = default;
  };
  using values = std::map<series, uint64_t>;
  /// Further series are counted under empty names.
  static constexpr size_t series_max = 10'000;

  void add(series name, uint64_t amount) {
    const std::lock_guard lock{mutex_};
    if (values_.size() >= series_max && !values_.contains(name))
      name = {name.tenant, {}, {}};
    values_[std::move(name)] += amount;
  }

  values read() const {
    const std::lock_guard lock{mutex_};
    return values_;
  }

private:
  mutable std::mutex mutex_;
  values values_;
};

} // namespace queen::actors
