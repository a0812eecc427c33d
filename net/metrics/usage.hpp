// Per-queue and per-group usage metrics, which are stored by the minute, and
// the counter that derives them from commands and their replies.

#pragma once

#include "net/metrics/transaction_facts.hpp"
#include "persistence/store/store.hpp"

#include <array>
#include <map>
#include <set>
#include <string>
#include <unordered_map>

namespace queen::net {

inline constexpr size_t commit_buckets = 18;

/// The order is part of the stored encoding, so new metrics go at the end.
enum class metric : uint8_t {
  push_requests,
  push_messages,
  pop_requests,
  pop_messages,
  pop_empty,
  pop_waited,    // pops that waited for messages
  pop_waited_ms, // total wait time
  ack_requests,
  ack_success,
  ack_failed,
  fetch_messages,
  transactions,
  conflated,
  dead_letters,
  partitions_created,
  partitions_deleted,
  removed_by_age,         // retentionSeconds
  removed_when_completed, // completedRetentionSeconds
  removed_when_waiting,   // maxWaitTimeSeconds
  lag_ms,                 // total time from push to pop
  lag_max_ms,
  // Gauges from the leader's last backlog scan. They are replaced, not summed.
  sampled, // 1 if the gauges are set
  pending,
  processing,
  dead_letter_depth,
  partitions,
  groups,
  bytes,
  group_lag, // messages that the consumer group has not consumed
  group_lag_ms,
  group_behind, // partitions with lag
  // Counters again, in a tenant's unnamed row; see commit_latency.hpp.
  commit_us,
  commit_max_us,
  commit_histogram,
  count = commit_histogram + commit_buckets
};
inline constexpr auto metric_count = static_cast<size_t>(metric::count);

class usage {
public:
  uint64_t& operator[](metric id) { return values_[static_cast<size_t>(id)]; }
  uint64_t operator[](metric id) const {
    return values_[static_cast<size_t>(id)];
  }

  /// Adds the counters, keeps the larger maximum, and takes the gauges of
  /// `later` if it has any.
  void add(const usage& later);
  /// Replaces the gauges and leaves the counters unchanged.
  void set_sampled(const usage& sample);
  bool empty() const { return *this == usage{}; }
  bool operator==(const usage&) const = default;

private:
  std::array<uint64_t, metric_count> values_{};
};

/// Identifies a consumer group on a queue, or the queue itself if `group` is
/// empty.
struct usage_key {
  domain::uuid tenant;
  std::string queue, group;
  auto operator<=>(const usage_key&) const = default;
};
using usage_map = std::map<usage_key, usage>;

/// Counts commands when they complete.
class usage_counter {
public:
  /// Further queues and groups in one minute share one unnamed row per tenant.
  static constexpr size_t rows_max = 10'000;

  void count(const transaction_facts& facts);
  void count(const domain::pop& command, const domain::pop_reply& reply,
             domain::time_us now, uint64_t waited_ms);
  void count(const domain::fetch& command, const domain::fetch_reply& reply);
  /// Counts messages that the broker pushed itself.
  void count_internal(const domain::uuid& tenant, std::string_view queue,
                      uint64_t messages);
  void record_commit(const domain::uuid& tenant, uint64_t latency_us);
  /// Records one row of a backlog scan.
  void record_sample(const usage_key& key, const usage& sample);

  const usage_map& rows() const { return rows_; }
  /// Returns the rows and resets the counter.
  usage_map take() {
    last_ = nullptr;
    return std::exchange(rows_, {});
  }

private:
  usage& row(const domain::uuid& tenant, std::string_view queue,
             std::string_view group);

  usage_map rows_;
  usage_key lookup_key_; // reused to avoid allocations
  // The row found last. Consecutive requests usually use the same queue.
  usage_map::value_type* last_ = nullptr;
};

} // namespace queen::net
