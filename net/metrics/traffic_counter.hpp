// Counts how messages flow through this node: into queues, to consumer groups
// and their workers, and from what a transaction acks to what it pushes or
// schedules. Memory is bounded; traffic beyond a limit is skipped and the
// report says so. Not thread-safe.

#pragma once

#include "net/metrics/rolling_count.hpp"
#include "net/metrics/traffic_report.hpp"
#include "net/metrics/transaction_facts.hpp"

#include <boost/unordered/unordered_flat_map.hpp>

#include <cstring>
#include <functional>
#include <memory>
#include <tuple>

namespace queen::net {

struct traffic_time {
  int64_t second = 0;      // by the steady clock
  domain::time_us now = 0; // by the broker's clock, for reports
};

/// Per node, over all tenants.
struct traffic_limits {
  size_t streams = 20'000; // queues, and consumer groups on queues
  size_t edges = 10'000, workers = 10'000;
  /// An ack counts for a worker if its lease is among this many newest ones.
  size_t leases = 50'000;
};

class traffic_counter {
public:
  static constexpr int64_t worker_idle_s = 600, idle_s = 3600;

  explicit traffic_counter(traffic_limits limits = {}) : limits_(limits) {}

  void count(const transaction_facts& facts, traffic_time time);
  void count(const domain::pop& command, const domain::pop_reply& reply,
             std::string_view client_address, traffic_time time);
  /// Counts messages that the broker pushed itself.
  void count_internal(const domain::uuid& tenant, std::string_view queue,
                      uint64_t messages, traffic_time time);

  /// Forgets workers, edges and streams that have been idle for long. Does
  /// the work at most once a minute.
  void expire(int64_t second);
  traffic_report report(const domain::uuid& tenant, int64_t second) const;

private:
  struct consumption_counts {
    rolling_count popped, acked, failed;
    consumption read(int64_t second) const;
  };
  struct edge {
    rolling_count messages;
    traffic_time last;
  };
  using worker_ref = std::shared_ptr<const worker_id>;
  struct worker {
    worker_ref id;
    consumption_counts counts;
    std::string address, last_error;
    traffic_time last;
    domain::time_us last_failed = 0;
    std::vector<domain::uuid> leases; // a ring; only without a name
    size_t next_lease = 0;
    std::optional<int64_t> older_sdk_second; // of its last such pop
  };
  /// A queue if the key's group is empty, or else a consumer group on it.
  struct stream {
    rolling_count pushed, external;
    consumption_counts counts;
    /// By output queue and whether the messages were timers.
    std::map<std::tuple<std::string, bool>, edge, std::less<>> edges;
    /// By name and address, as in worker_id.
    std::map<std::tuple<std::string, std::string>, worker, std::less<>> workers;
    int64_t last_second = 0;
  };
  struct lease_hash {
    size_t operator()(const domain::uuid& id) const {
      uint64_t random_part = 0;
      std::memcpy(&random_part, id.bytes.data() + 8, sizeof random_part);
      return random_part;
    }
  };
  struct open_lease {
    worker_ref holder;
    size_t partitions = 0; // that no ack is known to have released
  };
  using lease_map =
    boost::unordered_flat_map<domain::uuid, open_lease, lease_hash>;

  // These find or add an entry, and return null at the limit.
  stream* stream_for(const domain::uuid& tenant, std::string_view queue,
                     std::string_view group, traffic_time time);
  worker* worker_for(stream& stage, std::string_view name,
                     std::string_view address, traffic_time time);
  /// `released`: the acks end the lease of their partition.
  worker* lease_holder(stream& stage, const domain::uuid& lease, bool released,
                       traffic_time time);
  bool within(size_t used, size_t limit, traffic_time time);

  void count_acks(const transaction_facts& facts, traffic_time time);
  void count_output(std::string_view queue, bool via_timer, uint64_t messages,
                    traffic_time time);
  void remember_lease(const domain::pop_reply& reply, worker& holder);

  traffic_limits limits_;
  /// By tenant, queue and group.
  std::map<std::tuple<domain::uuid, std::string, std::string>, stream,
           std::less<>>
    streams_;
  size_t edges_ = 0, workers_ = 0;
  // Removing released leases keeps the map in the cache. Others stay until it
  // is full and becomes the previous one.
  lease_map leases_, previous_leases_;
  std::vector<stream*> inputs_; // of the transaction that is being counted
  int64_t expired_at_ = 0;
  std::optional<int64_t> skipped_at_; // when a limit was last reached
};

} // namespace queen::net
