// Validates a `kind: Queue` document and computes the changes that applying it
// makes. Pure functions over JSON values.

#pragma once

#include "net/sdk/cpp/json.hpp"

#include <string>
#include <string_view>

namespace queen::ctl {

/// Throws `command_error` if `object` has a key that is not in the
/// space-separated list `known`.
void reject_unknown_keys(const client::json_value& object,
                         std::string_view known, const std::string& location);
/// Throws `command_error` unless `object` has a non-empty scalar under `key`.
std::string required_name(const client::json_value& object,
                          std::string_view key, const std::string& location);

/// Whether `document` is the output of `queue describe` or `queue list`.
bool is_queue_description(const client::json_value& document);

/// The body of POST /api/v1/configure. Throws `command_error` for an invalid
/// document.
client::json configure_body(const client::json_value& document,
                            const std::string& location);

/// The labels and options that the queue has after `body` is applied, in the
/// shape of `current`, which is its description.
client::json predict_queue(const client::json_value& current,
                           const client::json_value& body);

/// "leaseTime 300 -> 45, retryLimit 9 -> 3 (reset)", or "unchanged".
std::string describe_changes(const client::json_value& before,
                             const client::json_value& after,
                             const client::json_value& body);

} // namespace queen::ctl
