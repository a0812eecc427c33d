// The options of a queue, with their defaults.

#pragma once

#include "actors/domain/ids.hpp"

#include <string>
#include <vector>

namespace queen::domain {

inline constexpr uint32_t week_seconds = 7 * 86400;
inline constexpr uint32_t week_ms = week_seconds * 1000;
/// The `retry_limit` of a queue that retries a message until it succeeds.
inline constexpr uint32_t no_retry_limit = INT32_MAX;

/// Seconds unless the name says otherwise. The initial values are those of
/// older encodings; `queue_table` has the defaults of a new queue.
struct queue_options {
  uint32_t lease_time = 60; // 300 when configure creates the queue
  uint32_t retry_limit = 3;
  bool dead_letter_queue = true;
  bool dlq_after_max_retries = true;
  uint32_t dedup_window_seconds = 3600;
  uint32_t delayed_processing = 0;
  uint32_t window_buffer = 0;
  bool retention_enabled = false;
  uint32_t retention_seconds = 0;
  uint32_t completed_retention_seconds = 0;
  uint32_t max_wait_time_seconds = 0;
  bool encryption_enabled = false;
  uint32_t retry_delay = 0;
  uint32_t delivery_limit = 0;         // 0: off
  bool unordered = false;              // every message gets its own partition
  uint32_t idle_partition_seconds = 0; // 0: partitions are never removed
  double retry_backoff = 1;
  uint32_t retry_delay_max = week_ms; // milliseconds
  double retry_jitter = 0;
  uint64_t max_stored_bytes = 0; // 0: no limit

  // Earlier releases stored these. They are only encoded and decoded.
  uint32_t priority = 0, ttl = 0, max_size = 0, min_pop_wait_time = 0;
  uint32_t max_queue_size = 0;
  std::string retention_sink_hold;
  uint32_t retention_sink_hold_max_seconds = week_seconds;

  bool operator==(const queue_options&) const = default;
};

/// For so long a message is known by its id after it has been done: the dedup
/// window, but a repeated ack is a no-op for at least 900 s.
inline uint32_t recognised_seconds(const queue_options& options) {
  constexpr uint32_t min_seconds = 900;
  return options.dedup_window_seconds > min_seconds
           ? options.dedup_window_seconds
           : min_seconds;
}

/// Whether a message that a group gives up becomes a dead letter.
inline bool keeps_dead_letters(const queue_options& options) {
  return options.dead_letter_queue || options.dlq_after_max_retries;
}

/// The wait after a message's `failures`-th failed ack. `draw`, as a fraction
/// of 2^32, is the share of the jitter that is taken off.
time_us retry_delay_us(const queue_options& options, uint32_t failures,
                       uint32_t draw);

/// Gives options without a retry delay the default backoff: 1 s, doubling to
/// 5 minutes. Returns whether it changed them.
bool adopt_default_backoff(queue_options& options);

/// Whether both options give the same `retry_delay_us`.
inline bool same_retry_delays(const queue_options& a, const queue_options& b) {
  return a.retry_delay == b.retry_delay && a.retry_backoff == b.retry_backoff &&
         a.retry_delay_max == b.retry_delay_max &&
         a.retry_jitter == b.retry_jitter;
}

/// The error of a push that `max_stored_bytes` rejects.
std::string queue_full_message(const std::string& queue);

/// The partition of a message in an unordered queue.
std::string job_partition(std::string_view partition,
                          std::string_view transaction_id);

/// Whether a filter by partition selects a message. In an unordered queue, it
/// also matches the partition that the producer named.
bool selects_partition(std::string_view filter, bool unordered,
                       std::string_view partition,
                       std::string_view transaction_id);

/// The value that a program's definition of a queue last gave an option.
struct defined_option {
  std::string name;  // as in the API
  std::string value; // only compared

  bool operator==(const defined_option&) const = default;
};

struct queue_record {
  queue_id id = 0;
  uuid tenant;
  std::string name;
  std::string name_space; // label `namespace`
  std::string task;
  queue_options options;
  time_us created_at = 0;
  std::vector<defined_option> definition = {};

  bool operator==(const queue_record&) const = default;
};

/// `a.b.c` is labelled namespace `a`, task `b` (spec: first two dotted parts
/// of a pushed queue's name).
void label_from_name(queue_record& queue);

} // namespace queen::domain
