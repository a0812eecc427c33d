// State shared by the slots of one running worker. Thread-safe.

#pragma once

#include "net/client/sdk/client_core.hpp"

#include "net/client/include/queen/worker.hpp"

#include <condition_variable>

namespace queen::sdk {

/// The options of the source queue that change how a worker behaves.
struct queue_traits {
  bool is_unordered = false;
  /// Whether the queue has retry delays that a worker need not replace.
  bool has_backoff = false;
};

/// `options` is the member of that name in a queue's description.
queue_traits read_queue_traits(json_view options);

class worker_context {
public:
  using retry_condition = std::function<bool(const http::response&)>;

  worker_context(client_core& shared, const queue& input_queue,
                 const worker_options& settings, const handler& callback,
                 std::stop_source stopper)
    : core(shared), source(input_queue), options(settings), handle(callback),
      stop(std::move(stopper)), batch(settings.batch) {}

  client_core& core;
  const queue& source;
  const worker_options& options;
  const handler& handle;
  std::stop_source stop;

  /// Set by a stop: no new pops and no new handler calls.
  std::atomic<bool> stopping{false};
  /// Set when the grace period is over: requests get one last, short attempt.
  std::atomic<bool> aborting{false};
  std::atomic<int> batch;
  /// Cleared when the broker turns out not to know the timer operation.
  std::atomic<bool> use_ensure{true};
  /// Set once a message has a `retryCount`, which came with the same format
  /// level as the steps route and the pop parameter `state`.
  std::atomic<bool> broker_has_steps{false};

  /// Sets `stopping`, which ends `await_stop`.
  void begin_stop();
  void await_stop();
  void emit(const worker_event& event) const;
  /// Resends until the outcome is known or `should_retry` returns false, and
  /// reports the start and the end of an outage, and a full queue, once.
  http::response send(channel& link, http::request request,
                      const retry_condition& should_retry);
  /// Records the traits that the queue has when the worker starts.
  void set_initial_traits(queue_traits initial);
  /// Call it only after a delivery. The first call may ask the broker, because
  /// the queue may have been created or made unordered after the start.
  queue_traits source_traits();
  /// Stops the worker; `run` throws the first such failure.
  void fail(std::exception_ptr failure);
  void rethrow_failure();

private:
  std::atomic<bool> in_outage_{false};
  std::mutex mutex_;
  std::condition_variable stop_begun_;
  std::exception_ptr failure_;
  std::mutex traits_mutex_;
  queue_traits traits_;
  bool traits_are_final_ = false;
};

} // namespace queen::sdk
