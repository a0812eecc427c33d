// Pure functions that map an endpoint's response to the outcome of a message.

#pragma once

#include "net/ctl/work/endpoint_health.hpp"
#include "net/sdk/cpp/connection.hpp"
#include "net/sdk/cpp/src/output_ids.hpp"

#include "net/sdk/cpp/include/queen/worker.hpp"

namespace queen::ctl {

constexpr uint64_t step_body_bytes_max = 16U << 20U;

attempt_result classify_attempt(const client::response& response);

/// The pause that a failure's `Retry-After` asks for, in seconds or as an HTTP
/// date, limited to between one second and one hour.
std::optional<std::chrono::seconds>
requested_pause(const client::response& response, int64_t now_s);

/// Returns for a 2xx. Otherwise throws the exception that selects the worker's
/// ack.
void throw_unless_success(const client::response& response,
                          const endpoint_health::verdict& verdict,
                          std::optional<std::chrono::seconds> pause);

struct endpoint_step {
  sdk::transaction operations;
  bool changes_state = false;
  std::optional<std::string> state; // nullopt: delete the state
};

/// Throws std::runtime_error if the body is not a valid step. Its messages
/// get their identities from `ids`.
endpoint_step parse_endpoint_step(const client::response& response,
                                  bool has_state, sdk::output_ids ids);

} // namespace queen::ctl
