// Chooses the node for each request of a client: the leader, if a URL reaches
// it. A node that has failed gets none while another is up, until a probe in
// the background succeeds. Thread-safe.

#pragma once

#include "net/sdk/cpp/src/leader_table.hpp"
#include "net/sdk/cpp/src/wire.hpp"

#include <condition_variable>
#include <mutex>
#include <set>
#include <thread>

namespace queen::sdk {

class node_selector {
public:
  /// `options` must outlive the selector. Throws std::invalid_argument without
  /// a URL, or for a malformed one.
  explicit node_selector(const client_options& options);
  ~node_selector();
  node_selector(const node_selector&) = delete;
  node_selector& operator=(const node_selector&) = delete;

  size_t size() const { return servers_.size(); }
  http::connection connect(size_t node) const;
  /// `caller` is the token, if callers can have different ones.
  size_t choose(const std::string& caller);
  /// The next node that is not `excluded`. One that is up comes first.
  size_t after(size_t node, const std::vector<size_t>& excluded);
  /// Whether the only URL leads to a cluster, perhaps through a load balancer.
  bool has_one_address() const { return has_one_address_; }
  /// Learns the ids of the node and of its leader.
  void observe(size_t node, const std::string& caller,
               const http::request& request, const http::response& response);
  /// Whether a named pop that waits at `node` should move to the leader.
  bool should_move(size_t node, const std::string& caller);
  /// Polled while a request waits at `node`. True once the node has failed a
  /// probe while another one is healthy: a frozen or dead machine closes no
  /// connection.
  bool is_silent(size_t node, steady::time_point sent_at);
  void report(size_t node, bool is_up);

private:
  struct liveness {
    /// The latest response, or the end of the latest probe.
    steady::time_point checked_at;
    steady::time_point found_silent_at;
    bool is_suspected = false;
  };

  /// Both need `mutex_`.
  void start_prober();
  void request_probe(size_t node);
  void run_probes();
  /// Both release `lock` while they wait.
  http::failover::health probe(size_t node, std::unique_lock<std::mutex>& lock);
  void check_suspect(size_t node, std::unique_lock<std::mutex>& lock);

  const client_options& options_;
  std::vector<http::server> servers_;
  std::mutex mutex_;
  std::condition_variable changed_;
  leader_table leaders_;
  std::set<size_t> requested_probes_;
  std::vector<bool> is_down_;
  std::vector<liveness> liveness_;
  size_t current_ = 0;
  bool has_warned_of_balancer_ = false;
  std::string authorization_; // of the latest request, for probes
  std::atomic<bool> has_one_address_{false};
  std::atomic<bool> closing_{false};
  std::thread prober_; // started on demand
};

} // namespace queen::sdk
