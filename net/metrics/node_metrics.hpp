// The metrics of this node. The object belongs to the first I/O thread, which
// calls `tick` once per second; any thread may use `requests` and
// `record_reply`.

#pragma once

#include "actors/node/node.hpp"
#include "net/http/server_counters.hpp"
#include "net/metrics/application_scan.hpp"
#include "net/metrics/backlog_scan.hpp"
#include "net/metrics/history_recorder.hpp"
#include "net/metrics/host_stats.hpp"
#include "net/metrics/maintenance_status.hpp"
#include "net/metrics/rate_window.hpp"
#include "net/metrics/request_counters.hpp"
#include "net/metrics/row_counts.hpp"
#include "net/metrics/scan_schedule.hpp"
#include "net/peer/peer_traffic.hpp"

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

  using executor = request_counters::executor;
  /// Before the first tick. `background` must finish its work before this
  /// object is destroyed; `io_thread` drops work that comes after shutdown.
  void run_with(executor background, executor io_thread) {
    requests_.run_with(background);
    background_ = std::move(background);
    io_thread_ = std::move(io_thread);
  }

  /// Registers a server's counters, which must outlive the I/O context's run.
  void add_server(const server_counters& counters) {
    servers_.push_back(&counters);
  }

  request_counters& requests() { return requests_; }
  const request_counters& requests() const { return requests_; }
  /// Counts what a command did. `elapsed_us` is the time since its arrival.
  void record_reply(const domain::command& command, const domain::reply& reply,
                    uint32_t group, domain::time_us now, uint64_t elapsed_us,
                    std::string_view client_address = {});
  /// Records that a timer of the I/O thread fired late.
  void record_loop_lag(std::chrono::milliseconds delay);
  /// Call once per second.
  void tick();
  /// Stores the current minute. Call after the I/O context has stopped.
  void flush() { history_.flush(); }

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

  /// The last completed minute.
  const usage_map& last_minute() const { return history_.last_minute(); }
  /// The latest backlog scan of each Raft group that this node leads.
  const std::map<uint32_t, std::shared_ptr<const backlog_scan>>&
  backlog() const {
    return backlog_;
  }
  const std::map<uint32_t, application_scan>& applications() const {
    return applications_;
  }
  const std::map<uint32_t, row_counts>& counts() const { return counts_; }
  /// The time since the scans in `backlog` read the store.
  double backlog_age_s() const;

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
  void count_internal_pushes();
  void start_scans();
  /// Drops the `results` of Raft groups that this node no longer leads. If a
  /// scan is due, runs the function that `prepare(group)` returns for each
  /// other group in the background, replaces `results`, and calls
  /// `on_done(start)`.
  template <class Result, class Prepare>
  void scan_led_groups(const char* subject, scan_schedule& schedule,
                       std::map<uint32_t, Result>& results, Prepare prepare,
                       std::function<void(int64_t)> on_done = {});

  parts parts_;
  executor background_, io_thread_;
  const int64_t started_us_;
  host_stats machine_;
  rates rates_;
  std::vector<const server_counters*> servers_;
  uint64_t loop_lag_ms_ = 0; // the maximum since the last tick
  request_counters requests_;
  history_recorder history_;
  std::map<uint32_t, std::shared_ptr<const backlog_scan>> backlog_;
  scan_schedule backlog_schedule_;
  int64_t backlog_started_us_ = 0;
  std::map<uint32_t, application_scan> applications_;
  scan_schedule application_schedule_;
  std::map<uint32_t, row_counts> counts_;
  scan_schedule count_schedule_;
  actor_counts actors_;
};

} // namespace queen::net
