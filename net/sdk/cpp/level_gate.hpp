// Keeps a client's requests from a cluster whose format level is too low.
//
// Each request states the level that it needs, and the broker refuses it below
// that level. Release 0.11.0 ignores that header, so the gate also reads the
// level from /health before the first request. Thread-safe.

#pragma once

#include "net/sdk/cpp/connection.hpp"

#include <condition_variable>
#include <mutex>

namespace queen::client {

constexpr int required_level = 11;

/// The format level in a response of /health, if it has one.
std::optional<int64_t> level_of(const response& health);

class level_gate {
public:
  /// Sends one attempt of `req`, within its time limit. Until a node has shown
  /// a sufficient level, the request is not sent, and the result is one of:
  /// - 409 `cluster_version`, if a healthy node is below the level;
  /// - the broker's 401 or 403, if /health needs a better token;
  /// - `not_sent`, as for an unreachable node.
  response send(connection& link, request& req);

private:
  /// One read of /health, which the concurrent requests to a node share.
  struct check {
    bool has_ended = false;
    /// Unset if the outcome depends on the caller's token or stop flag.
    std::optional<response> refusal;
  };

  /// Returns the response that replaces that of `req`, if any.
  std::optional<response> confirm(connection& link, const request& req);

  std::atomic<bool> is_confirmed_{false};
  std::mutex mutex_;
  std::condition_variable check_ended_;
  std::map<std::string, std::shared_ptr<check>> running_; // by server
};

} // namespace queen::client
