// Samples queue depth and consumer lag for a whole Raft group. The scan reads
// every partition of the queues without a tally, so the leader runs it
// periodically on a background thread.

#pragma once

#include "net/metrics/usage.hpp"
#include "persistence/store/store.hpp"

namespace queen::net {

struct queue_size {
  std::optional<uint64_t> stored_bytes; // none until older data is counted
  uint64_t max_stored_bytes = 0;
};

struct backlog_scan {
  usage_map rows;       // sampled metrics only
  uint64_t cursors = 0; // cursors read
  bool complete = true; // false if `cursors_max` was reached
  uint64_t leases = 0;
  int64_t timer_lag_us = 0; // of the most overdue timer
  /// Messages removed by retention so far, by queue. The difference from the
  /// previous scan is the number removed in between.
  std::map<domain::queue_id, uint64_t> removed;
  std::map<usage_key, queue_size> sizes;   // of the queues that have a limit
  std::map<usage_key, int64_t> overdue_us; // by consumer group
  std::map<usage_key, int64_t> failing_us; // by group of an unordered queue
  /// By unordered queue without groups: how long a job has been deliverable.
  std::map<usage_key, int64_t> unread_jobs_us;
  /// By queue: the age at which retention deletes unconsumed messages, if any.
  std::map<usage_key, int64_t> max_age_us;
  /// By such a queue without groups: the age of its oldest message.
  std::map<usage_key, int64_t> unread_us;
  std::map<usage_key, domain::time_us> last_dead_letter_at; // by queue, if any
};

/// Consumer groups beyond this many cursors are skipped.
inline constexpr uint64_t cursors_max = 5'000'000;

/// `previous` is the same leader's last scan, or null.
backlog_scan scan_backlog(const persistence::store& store, domain::time_us now,
                          const backlog_scan* previous);

/// Estimates the size of the rows with a prefix.
uint64_t bytes_in(const persistence::store& store, const std::string& prefix);
/// Estimates the disk space that a queue's messages take.
uint64_t retained_bytes(const persistence::store& store,
                        domain::queue_id queue);

} // namespace queen::net
