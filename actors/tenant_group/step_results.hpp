// Collects the replies to the steps of one request and to its pop, and sends
// the request's reply when all have arrived. Thread-safe.

#pragma once

#include "actors/domain/replies.hpp"

#include <mutex>

namespace queen::actors {

/// A reply's number is the position of its step; the pop comes last.
class step_results : public domain::reply_port {
public:
  step_results(size_t steps, bool has_pop, domain::reply_to client);

  /// `retry` means that the leadership ended with the outcome unknown, so it
  /// becomes the reply to the whole request. `overloaded` gives only its step
  /// the result `retry`. `attempt_superseded` and `queue_missing` also fail the
  /// whole request.
  void deliver(uint64_t position, domain::reply reply) override;

private:
  std::mutex mutex_;
  domain::steps_reply collected_;
  std::optional<error> request_error_;
  size_t missing_;
  domain::reply_to client_;
};

} // namespace queen::actors
