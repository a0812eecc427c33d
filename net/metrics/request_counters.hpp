// Counts the requests of a node and what they did. Thread-safe, and no function
// waits for a disk.

#pragma once

#include "net/metrics/http_counts.hpp"
#include "net/metrics/partition_queue_cache.hpp"
#include "net/metrics/traffic_counter.hpp"
#include "net/metrics/usage.hpp"

#include <atomic>
#include <mutex>

namespace queen::net {

struct reply_context {
  const persistence::store& store; // of the tenant; outlives the counters
  traffic_time time = {};
  uint64_t elapsed_us = 0; // since the request arrived
  std::string_view client_address = {};
};

class request_counters {
public:
  /// A transaction is counted in the background if the queue of an ack is only
  /// on disk. While so many runs wait, further such acks count without a queue.
  static constexpr size_t deferred_runs_max = 16'384;

  using executor = std::function<void(std::function<void()>)>;
  /// Call first. `background` must finish before this object is destroyed.
  void run_with(executor background) { background_ = std::move(background); }

  /// Counts a command that pushes `pushes` messages.
  void record_command(size_t pushes);
  void record_response(uint16_t route, unsigned status,
                       std::chrono::microseconds duration);
  void record_reply(const domain::command& command, const domain::reply& reply,
                    const reply_context& context);
  /// Counts messages that the broker pushed itself.
  void record_internal(const domain::uuid& tenant, std::string_view queue,
                       uint64_t messages, traffic_time time);
  /// Records the rows of a backlog scan.
  void record_samples(const usage_map& rows);
  void expire(int64_t second);

  // These count from the start of the node.
  uint64_t commands() const { return commands_; }
  uint64_t pushes() const { return pushes_; }
  uint64_t transactions() const { return transactions_; }
  http_counts http() const;
  std::map<std::string, uint64_t> verdicts() const;
  using operation_counts = std::map<std::array<std::string_view, 3>, uint64_t>;
  operation_counts operations() const;
  /// Over all queues and groups.
  usage totals() const;

  traffic_report traffic(const domain::uuid& tenant, int64_t second) const;
  /// The usage since the last `take_rows`.
  usage_map rows() const;
  usage_map take_rows();

private:
  struct deferred_transaction {
    transaction_facts facts;
    const persistence::store* store = nullptr;
  };

  // These ignore a null reply, which stands for an error.
  void count_pop(const domain::pop& command, const domain::pop_reply* reply,
                 const reply_context& context, uint64_t waited_us);
  void count_transaction(const domain::transaction& command,
                         const domain::transaction_reply* reply,
                         const reply_context& context);
  /// Requires `mutex_`.
  void count_outcomes(const domain::transaction& command,
                      const domain::transaction_reply& reply);
  void count_deferred();

  executor background_;
  std::atomic<uint64_t> commands_{0}, pushes_{0}, transactions_{0};

  mutable std::mutex mutex_; // guards the rest
  http_counts http_;
  std::map<std::string, uint64_t> verdicts_;
  operation_counts operations_;
  usage_counter usage_;
  usage taken_; // the sum of all taken rows
  traffic_counter pipeline_;
  partition_queue_cache partitions_;
  std::vector<deferred_transaction> deferred_;
  /// Includes those that are being counted. A task exists unless it is 0.
  size_t deferred_runs_ = 0;
  traffic_time latest_; // deferred work must not move the rates back in time
};

} // namespace queen::net
