// State shared by the slots of one running worker. Thread-safe.

#pragma once

#include "net/sdk/cpp/src/client_core.hpp"
#include "net/sdk/cpp/src/expiry_history.hpp"
#include "net/sdk/cpp/src/failure_policy.hpp"
#include "net/sdk/cpp/src/slot_pacer.hpp"
#include "net/sdk/cpp/src/worker_monitor.hpp"

#include <condition_variable>

namespace queen::sdk {

struct pop_call;
struct read_call;
struct step_call;

class worker_context {
public:
  worker_context(client_core& shared, const queue& input_queue,
                 const worker_options& settings, const handler& callback,
                 std::stop_source stopper, worker_monitor& status)
    : core(shared), source(input_queue), options(settings), handle(callback),
      stop(std::move(stopper)), monitor(status),
      pacer(static_cast<size_t>(settings.concurrency)) {}

  client_core& core;
  const queue& source;
  const worker_options& options;
  const handler& handle;
  std::stop_source stop;
  worker_monitor& monitor;

  /// Set by a stop: no new pops and no new handler calls.
  std::atomic<bool> stopping{false};
  /// Set when the grace period is over: requests get one last, short attempt.
  std::atomic<bool> aborting{false};

  slot_pacer pacer;
  expiry_history expiries;
  request_merger<pop_call> pops{1, std::chrono::hours{1}};
  request_merger<read_call> reads{8};
  request_merger<step_call> commits{1};

  /// Sets `stopping`, which ends `await_stop`.
  void begin_stop();
  void await_stop();
  void emit(const worker_event& event) const;
  /// Resends until the outcome is known or `should_retry` returns false, and
  /// reports the start and the end of an outage once.
  http::response send(channel& link, http::request request,
                      const retry_condition& should_retry);
  void report_full_queue(const message& input,
                         const http::response& response) const;
  bool in_outage() const { return in_outage_; }

  /// Records the traits that the queue has when the worker starts.
  void set_initial_traits(queue_traits initial);
  /// Call it only after a delivery. The first call may ask the broker, because
  /// the queue may have been created or made unordered after the start.
  queue_traits source_traits();
  /// Throws `error` if the worker has state, and the queue is unordered.
  void check_state(const queue_traits& traits) const;
  /// Call it only for a message that has failed.
  failure_policy failures(const message& input);
  /// Asks the broker for the current traits. Returns false during an outage.
  bool refresh_traits();
  /// Stops the worker; `run` throws the first such failure.
  void fail(std::exception_ptr failure);
  void rethrow_failure();

private:
  void set_outage(bool is_down, const std::string& detail);
  void report_outage(const http::response& failed);
  /// Needs `traits_mutex_`.
  void load_traits();

  std::atomic<bool> in_outage_{false};
  std::atomic<bool> has_logged_level_{false}; // during this outage
  std::mutex mutex_;
  std::condition_variable stop_begun_;
  std::exception_ptr failure_;
  std::map<std::string, int64_t> first_failed_attempts_; // by message id
  std::mutex traits_mutex_;
  queue_traits traits_;
  bool traits_are_final_ = false;
  steady::time_point traits_requested_at_;
  bool traits_met_outage_ = false;
};

} // namespace queen::sdk
