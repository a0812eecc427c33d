// A handler or hook that has timed out may still be changing another system, so
// its process must start nothing else of that partition. While an
// `overdue_call` lives, it stands for such a call. Thread-safe.

#pragma once

#include "net/sdk/cpp/src/worker_context.hpp"

#include <algorithm>
#include <set>

namespace queen::sdk {

class overdue_call {
public:
  overdue_call(const worker_context& worker, const message& input) {
    const std::lock_guard lock{mutex_};
    entry_ = partitions_.insert(key_of(worker, input));
  }
  ~overdue_call() {
    const std::lock_guard lock{mutex_};
    partitions_.erase(entry_);
  }
  overdue_call(const overdue_call&) = delete;
  overdue_call& operator=(const overdue_call&) = delete;

  /// Whether any worker of the process has one for the message's partition.
  static bool exists(const worker_context& worker, const message& input) {
    const std::lock_guard lock{mutex_};
    return !partitions_.empty() && partitions_.contains(key_of(worker, input));
  }

private:
  using key = std::vector<std::string>;

  static key key_of(const worker_context& worker, const message& input) {
    auto parts = worker.core.urls();
    std::ranges::sort(parts);
    parts.insert(parts.end(), {input.tenant, worker.source.name,
                               worker.options.group, input.partition_id});
    return parts;
  }

  static inline std::mutex mutex_;
  static inline std::multiset<key> partitions_;

  std::multiset<key>::iterator entry_;
};

} // namespace queen::sdk
