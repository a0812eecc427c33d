// Chooses the node for each request of a client. A node that has failed gets
// none while another is up, until a probe in the background succeeds.
// Thread-safe.

#pragma once

#include "net/sdk/cpp/src/wire.hpp"

#include <condition_variable>
#include <mutex>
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
  size_t current();
  void report(size_t node, bool is_up);

private:
  void probe_down_nodes();

  const client_options& options_;
  std::vector<http::server> servers_;
  std::mutex mutex_;
  std::condition_variable closed_;
  std::vector<bool> is_down_;
  size_t current_ = 0;
  std::atomic<bool> closing_{false};
  std::thread prober_; // started by the first failure
};

} // namespace queen::sdk
