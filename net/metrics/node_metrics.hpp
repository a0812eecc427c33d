// The metrics of this node. The object belongs to the first I/O thread, which
// calls `tick` once per second; the `record_*` functions for requests may be
// called from any thread. Each completed minute is appended to the history.

#pragma once

#include "actors/node/node.hpp"
#include "net/http/server_counters.hpp"
#include "net/metrics/backlog_scan.hpp"
#include "net/metrics/history.hpp"
#include "net/metrics/host_stats.hpp"
#include "net/metrics/http_counts.hpp"
#include "net/metrics/maintenance_status.hpp"
#include "net/metrics/rate_window.hpp"
#include "net/metrics/traffic_counter.hpp"
#include "net/peer/peer_traffic.hpp"

#include <atomic>
#include <mutex>

namespace queen::net {

/// Actor counts by kind.
struct actor_counts {
  std::map<std::string, uint64_t> live, mailbox_messages;
  uint64_t restarts = 0;
};

class node_metrics {
public:
  struct parts {
    caf::actor_system& system; // runs history writes
    actors::node& node;
    actors::environment& env;
    std::string directory; // the data directory
    std::string hostname = {};
    uint64_t port = 0;
    unsigned disk_high_percent = 85;
    /// The minimum time between backlog scans.
    std::chrono::milliseconds backlog_scan_interval{60'000};
    std::shared_ptr<const peer_traffic> traffic = {};
    std::shared_ptr<metrics_history> history = {}; // null: no history is kept
    /// Returns the CPU seconds of each scheduler lane, followed by those of the
    /// log writer.
    std::function<std::vector<double>()> lanes = {};
    std::shared_ptr<maintenance_status> maintenance = {};
  };
  explicit node_metrics(parts dependencies);
  ~node_metrics();
  node_metrics(const node_metrics&) = delete;
  node_metrics& operator=(const node_metrics&) = delete;

  using executor = std::function<void(std::function<void()>)>;
  /// Before the first tick. `background` must finish its work before this
  /// object is destroyed; `io_thread` drops work that comes after shutdown.
  void run_with(executor background, executor io_thread) {
    background_ = std::move(background);
    io_thread_ = std::move(io_thread);
  }

  /// Registers a server's counters, which must outlive the I/O context's run.
  void add_server(const server_counters& counters) {
    servers_.push_back(&counters);
  }

  /// Counts a command that pushes `pushes` messages.
  void record_command(size_t pushes);
  /// Counts an HTTP response.
  void record_response(uint16_t route, unsigned status,
                       std::chrono::microseconds duration);
  /// Counts what a command did. `elapsed_us` is the time since its arrival.
  void record_reply(const domain::command& command, const domain::reply& reply,
                    uint32_t group, domain::time_us now, uint64_t elapsed_us,
                    std::string_view client_address = {});
  /// Records that a timer of the I/O thread fired late.
  void record_loop_lag(std::chrono::milliseconds delay);
  /// Call once per second.
  void tick();
  /// Stores the current minute. Call after the I/O context has stopped.
  void flush();

  const std::string& hostname() const { return parts_.hostname; }
  void set_port(uint16_t port) { parts_.port = port; }
  maintenance_status& maintenance() const { return *parts_.maintenance; }
  const host_stats& machine() const { return machine_; }
  server_counters server_totals() const;
  const peer_traffic& traffic() const { return *parts_.traffic; }
  double uptime_s() const;
  std::vector<double> lanes() const {
    return parts_.lanes ? parts_.lanes() : std::vector<double>{};
  }
  /// The disk usage at which writes that add data are rejected.
  uint64_t disk_limit_bytes() const {
    return machine_.disk_total_bytes / 100 * parts_.disk_high_percent;
  }
  http_counts http() const;
  /// Messages submitted for push since the node started.
  uint64_t pushes() const { return pushes_; }

  /// Counters whose rates are reported. The channels of `peer_traffic` follow
  /// them, first received and then sent.
  enum counter_id : uint8_t {
    user_us,
    system_us,
    network_in,
    network_out,
    disk_read,
    disk_written,
    commands,
    commits,
    transactions,
    first_channel
  };
  static constexpr size_t channels = channel_names.size();
  using rates = rate_window<first_channel + 2 * channels>;
  /// Per second, over the last minute.
  double rate(size_t counter) const { return rates_.per_second(counter); }

  /// Totals over all queues and groups since the node started.
  usage totals() const;
  /// The last completed minute.
  const usage_map& last_minute() const { return last_minute_; }
  std::map<std::string, uint64_t> verdicts() const;
  using operation_counts = std::map<std::array<std::string_view, 3>, uint64_t>;
  operation_counts operations() const;
  /// The latest backlog scan of each Raft group that this node leads.
  const std::map<uint32_t, std::shared_ptr<const backlog_scan>>&
  backlog() const {
    return backlog_;
  }

  /// The latest actor counts; empty until they are first set.
  const actor_counts& actors() const { return actors_; }
  void set_actor_counts(actor_counts counts) { actors_ = std::move(counts); }

  traffic_report pipeline_traffic(const domain::uuid& tenant) const;
  /// Reads the history on `reader` and calls `on_done` there.
  void read(const history_request& request, const executor& reader,
            std::function<void(node_history)> on_done);
  /// The current minute by the wall clock.
  int64_t minute() const;

private:
  rates::sums read_counters() const;
  // These require `mutex_`.
  /// Returns whether the transaction committed a write.
  bool count_transaction(const domain::transaction& command,
                         const domain::transaction_reply& reply,
                         const persistence::store& store, traffic_time time);
  void count_internal_pushes();
  void roll_minute(int64_t next);
  void start_backlog_scan();

  parts parts_;
  executor background_, io_thread_;
  const int64_t started_us_;
  host_stats machine_;
  rates rates_;
  std::vector<const server_counters*> servers_;
  uint64_t loop_lag_ms_ = 0; // the maximum since the last tick
  usage totals_;             // of completed minutes
  usage_map last_minute_;
  std::atomic<uint64_t> commands_{0}, pushes_{0}, transactions_{0};

  // Guards the fields that all I/O threads update.
  mutable std::mutex mutex_;
  http_counts http_;
  std::map<std::string, uint64_t> verdicts_;
  operation_counts operations_;
  usage_counter usage_;
  traffic_counter pipeline_;

  period current_; // its rows are in `usage_`
  /// What the previous process stored for the minute in which this one started.
  std::optional<period> before_restart_;
  std::map<uint32_t, std::shared_ptr<const backlog_scan>> backlog_;
  std::shared_ptr<std::atomic<bool>> scanning_; // a backlog scan is running
  int64_t next_scan_us_ = 0;
  actor_counts actors_;
};

} // namespace queen::net
