// An HTTP client for a broker or cluster. It retries a request, on the same or
// the next server, until the outcome is known. A request that is not idempotent
// carries an Idempotency-Key; if its route does not support one, it is not
// resent after an unknown outcome.
//
// A client keeps one connection per server and is not thread-safe.

#pragma once

#include "net/sdk/cpp/level_gate.hpp"

#include <functional>
#include <vector>

namespace queen::client {

struct options {
  std::vector<server> servers;
  std::string token;
  /// Identifies this client as the holder of its leases.
  std::string worker;
  connection_options connect;
  /// The time limit of a request including retries. It must stay well below the
  /// ten minutes for which a broker remembers idempotency keys.
  milliseconds patience{30000};
  /// Called with the cause before each retry.
  std::function<void(const std::string& reason)> on_wait;
  /// Reads the token's file again, after a 401. Nothing if the file holds no
  /// valid token at the moment. Any thread may call it.
  std::function<std::optional<std::string>()> reload_token = {};
  /// Shared by the clients that are made from copies of these options. Null for
  /// routes that must work at any format level.
  std::shared_ptr<level_gate> level = std::make_shared<level_gate>();
};

class client {
public:
  explicit client(options config);

  response call(request req);
  response get(std::string target) { return call({"GET", std::move(target)}); }
  response post(std::string target, std::string body) {
    return call({"POST", std::move(target), std::move(body)});
  }

  /// The server that receives the next request.
  const server& current() const { return options_.servers[server_index_]; }
  const options& how() const { return options_; }

private:
  response retry(request& req, retry_safety safety);
  /// One attempt, and a second one if the token was rejected and has changed.
  response send(connection& link, request& req);
  /// Probes the current server, and returns a healthy one if it is silent.
  std::optional<size_t> alternative_if_silent() const;
  bool sleep_unless_stopped(milliseconds delay) const;

  options options_;
  size_t server_index_ = 0;
  std::vector<std::unique_ptr<connection>> connections_; // one per server
  bool has_responded_ = false;
};

/// A lost response, for a write that is not repeated any more.
response unknown_outcome(std::string_view detail);
/// Replaces the response to a keyed write by a lost one, unless it accounts for
/// the earlier attempts too.
response unless_in_doubt(response reply);
/// The same for an administrative write. A repeat that is refused before the
/// leader runs it says nothing about the earlier attempts.
response unless_refused_early(const request& req, response reply);

/// Returns a random 128-bit key in hexadecimal.
std::string new_idempotency_key();

} // namespace queen::client
