// Builds the requests of `queenctl work`, signed according to the Standard
// Webhooks specification. No I/O.

#pragma once

#include "net/sdk/cpp/connection.hpp"

#include "net/sdk/cpp/include/queen/types.hpp"

namespace queen::ctl {

struct endpoint {
  client::server server;
  std::string target; // path and query
  sdk::header_map headers = {};
  std::vector<std::string> signing_keys = {};
};

/// These throw `command_error` for malformed input, and never quote a secret.
endpoint parse_endpoint_url(const std::string& url);
std::pair<std::string, std::string>
parse_endpoint_header(const std::string& text);
/// One or two lines of "whsec_" and a key in base64.
std::vector<std::string> parse_signing_keys(const std::string& text);

/// `step_key` becomes `webhook-id`. `state` is JSON text, or empty if the
/// request has no such member.
client::request webhook_request(const endpoint& destination,
                                const sdk::message& input,
                                const std::string& step_key,
                                const std::string& state, int64_t now_s);

} // namespace queen::ctl
