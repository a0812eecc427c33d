// Renews the leases of all workers of a client, on a thread of its own, so that
// a blocked handler keeps its lease. Any thread may use it.

#pragma once

#include "net/sdk/cpp/src/channel.hpp"

#include <condition_variable>
#include <mutex>
#include <thread>

namespace queen::sdk {

class lease_renewer {
public:
  explicit lease_renewer(channel link);
  ~lease_renewer();

  /// Renews the lease of `input`'s partition at a third of its length. One
  /// lease may cover several partitions. `on_lost` runs at most once, on
  /// the renewer's thread, and must not call the renewer.
  void keep(const message& input, std::chrono::seconds length,
            std::function<void()> on_lost);
  /// After it returns, `on_lost` is neither running nor called.
  void forget(const message& input);

private:
  struct kept_lease {
    std::chrono::seconds length;
    steady::time_point renew_at;
    steady::time_point valid_until;
    std::map<std::string, std::function<void()>> on_lost =
      {}; // by partition id
    /// Renewals are attempts of one call until one succeeds, so the broker
    /// rejects a late one. The id is empty between calls.
    std::string call_id = {};
    http::attempt_count attempts = {};
  };

  void run();
  void renew(const std::string& lease_id, std::unique_lock<std::mutex>& lock);

  channel link_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::map<std::string, kept_lease> leases_;
  steady::time_point wake_at_ = steady::time_point::max();
  std::atomic<bool> closing_{false};
  std::thread thread_;
};

} // namespace queen::sdk
