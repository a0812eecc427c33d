// A background thread that monitors a node's storage. It completes a repair
// once the node has caught up, verifies the stores that were too large to
// verify during the boot, and then scrubs all stores at intervals, so that
// corruption in cold files is found while the peers still have intact copies.

#pragma once

#include "persistence/store/store.hpp"

#include <chrono>
#include <condition_variable>
#include <functional>
#include <thread>

namespace queen::net {

class storage_monitor {
public:
  using store_list = std::vector<const persistence::store*>;

  struct parts {
    /// They report corruption to their own failure handlers.
    store_list stores;
    store_list unverified;                  // a subset
    std::chrono::seconds scrub_interval{0}; // 0: never
    std::function<bool()> caught_up;
    /// Null unless a repair is in progress.
    std::function<result<void>()> finish_repair;
  };

  explicit storage_monitor(parts given);

private:
  void complete_repair(const std::stop_token& stop);
  void verify(const std::stop_token& stop);
  /// Returns whether all files were checked and are intact.
  bool scrub(const std::stop_token& stop, const store_list& stores,
             uint64_t bytes_per_second);
  /// False: the monitor is stopping.
  bool sleep(const std::stop_token& stop, std::chrono::microseconds duration);

  parts parts_;
  std::mutex mutex_;
  std::condition_variable_any wakeup_;
  std::jthread thread_; // last, so that it ends first
};

} // namespace queen::net
