// Decides from the durations of the log's syncs whether the disk is too slow
// for this node to lead. Times are steady-clock microseconds from the caller.
// The log writer reports the syncs, and any thread may read the verdict.

#pragma once

#include <cstdint>
#include <mutex>
#include <optional>

namespace queen::actors {

class sync_monitor {
public:
  /// The disk is slow after `slow_syncs_min` consecutive syncs of this length.
  static constexpr int64_t slow_us = 150'000;
  static constexpr int slow_syncs_min = 5;
  /// One sync of this length is enough, also before it returns.
  static constexpr int64_t stall_us = 1'000'000;
  /// While one sync has run this long, no majority can rely on the node.
  static constexpr int64_t unavailable_us = 5'000'000;
  /// A slow disk has recovered when its latest sync was fast and none was slow
  /// for this long.
  static constexpr int64_t recovery_us = 10'000'000;
  /// Writing at this rate does not count towards the length of a sync.
  static constexpr uint64_t bytes_per_us = 10;

  void on_started(int64_t now_us, uint64_t bytes);
  void on_finished(int64_t now_us);
  bool is_slow(int64_t now_us) const;
  bool is_stalled(int64_t now_us) const;

private:
  bool has_recovered(int64_t now_us) const;

  mutable std::mutex mutex_;
  std::optional<int64_t> due_us_;     // of the running sync, if it took no time
  int slow_syncs_ = 0;                // consecutive, up to slow_syncs_min
  std::optional<int64_t> slow_at_us_; // the latest slow sync of a slow disk
};

} // namespace queen::actors
