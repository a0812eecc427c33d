// What an endpoint's response means for its message. Pure.

#pragma once

#include "net/client/connection.hpp"

#include "net/client/include/queen/worker.hpp"

namespace queen::ctl {

constexpr uint64_t step_body_bytes_max = 16U << 20U;

/// Seconds or an HTTP date. Five seconds if it is neither; at most one hour.
std::chrono::seconds parse_retry_after(const std::string& header,
                                       int64_t now_s);

/// Returns for a 2xx. Otherwise throws what makes the worker send the right
/// ack. `response` is of a request that was sent.
void throw_unless_success(const client::response& response, int64_t now_s);

struct endpoint_step {
  sdk::transaction operations;
  bool changes_state = false;
  std::optional<std::string> state; // nothing: delete it
};

/// Throws std::runtime_error, saying why, if the body is not a step.
endpoint_step parse_endpoint_step(const client::response& response,
                                  bool has_state);

} // namespace queen::ctl
