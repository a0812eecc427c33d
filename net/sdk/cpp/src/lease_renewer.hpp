// Renews the leases of all workers of a client, on threads of its own, so that
// a blocked handler keeps its lease. One thread keeps the schedule, and each
// renewal has another, so that no lease waits for the response to another one.
// Any thread may use it.

#pragma once

#include "net/sdk/cpp/src/channel.hpp"

#include <condition_variable>
#include <future>
#include <mutex>
#include <thread>

namespace queen::sdk {

class lease_renewer {
public:
  /// No attempt waits longer than `timeout`.
  lease_renewer(std::function<channel()> open_channel, milliseconds timeout);
  ~lease_renewer();

  /// Renews the lease of `input`'s partition at a third of its length. One
  /// lease may cover several partitions. `on_lost` runs at most once, on
  /// a thread of the renewer, and must not call the renewer.
  void keep(const message& input, std::chrono::seconds length,
            std::function<void()> on_lost);
  /// After it returns, `on_lost` is neither running nor called.
  void forget(const message& input);

private:
  struct kept_lease {
    std::chrono::seconds length;
    steady::time_point renew_at; // `valid_until` while a renewal is in flight
    steady::time_point valid_until;
    std::map<std::string, std::function<void()>> on_lost =
      {}; // by partition id
    /// Renewals are attempts of one call until one succeeds, so the broker
    /// rejects a late one. The id is empty between calls.
    std::string call_id = {};
    http::attempt_count attempts = {};
  };

  void run();
  void start_renewal(const std::string& lease_id);
  void renew(const std::string& lease_id);

  const std::function<channel()> open_channel_;
  const milliseconds timeout_;
  std::vector<std::future<void>> renewals_; // only for `thread_`
  std::mutex mutex_;
  std::vector<std::unique_ptr<channel>> idle_links_;
  std::condition_variable changed_;
  std::map<std::string, kept_lease> leases_;
  steady::time_point wake_at_ = steady::time_point::max();
  std::atomic<bool> closing_{false};
  std::thread thread_;
};

} // namespace queen::sdk
