// The ack of a failed step, and the reaction to a rollback, as pure functions.

#pragma once

#include "net/sdk/cpp/src/wire.hpp"

#include "net/sdk/cpp/include/queen/worker.hpp"

namespace queen::sdk {

/// The options of the source queue that change how a worker behaves.
struct queue_traits {
  bool is_unordered = false;
  int64_t retry_limit = 3;
  int64_t delivery_limit = 0;
  milliseconds retry_delay{0};
  double retry_backoff = 1;
  milliseconds retry_delay_max = std::chrono::days{7};
  double retry_jitter = 0;
};

/// `options` is the member of that name in a queue's description.
queue_traits read_queue_traits(json_view options);

struct failure_policy {
  const worker_options& options;
  queue_traits traits;
  /// The delivery of the message's first failure. Earlier ones may have been
  /// due to other messages of its partition.
  int64_t first_failed_attempt = 1;
  /// From 0 to 1: how much of the jitter is taken off a delay.
  double random = 0;

  /// After a handler has thrown `cause`.
  ack_options thrown(const message& input,
                     const std::exception_ptr& cause) const;
  /// After the broker has rejected a request of the step with `code`.
  ack_options rejected(const message& input, std::string_view code,
                       std::string reason) const;
  /// After an error that another attempt may avoid.
  ack_options failed(const message& input, std::string reason) const;
  /// After one that it cannot: a failed schema, or a step over a limit.
  ack_options unprocessable(const message& input, std::string reason) const;
  /// Keeps the message in its place for the backoff, and spends no retry.
  ack_options held(const message& input, std::string reason) const;
  bool dead_letters(const message& input, const ack_options& ack) const;

private:
  bool leaves_delay_to_queue() const;
};

/// What a worker does when the commit of one step has rolled back.
enum class reaction : uint8_t {
  drop_lease,
  wait_for_space,
  rerun,
  fail,
  unprocessable
};

/// `is_conflict`: another step has changed or claimed a key of this one.
reaction reaction_to(std::string_view reason, bool is_conflict);

} // namespace queen::sdk
