// One connection to a cluster, for one thread at a time. It adds credentials,
// fails over, and resends a request until its outcome is known.

#pragma once

#include "net/sdk/cpp/level_gate.hpp"
#include "net/sdk/cpp/src/node_selector.hpp"
#include "net/sdk/cpp/src/queue_definitions.hpp"
#include "net/sdk/cpp/src/token_source.hpp"

namespace queen::sdk {

using retry_condition = std::function<bool(const http::response&)>;

/// `length`, less a random part of at most `share` of it.
milliseconds with_jitter(milliseconds length, double share = 0.5);
/// Returns false if `ends_early` returned true, which it checks every 50 ms.
bool sleep_unless(milliseconds length, const std::function<bool()>& ends_early);

/// On whose behalf a channel sends.
enum class channel_role : uint8_t {
  call,  // gets its token on the caller's thread, and reports `cluster_version`
  worker // gets its token on a helper thread, and waits for the format level
};

class channel {
public:
  /// The arguments must outlive the channel.
  channel(const client_options& options, node_selector& nodes,
          token_source& tokens, queue_definitions& definitions,
          http::level_gate& level);

  /// One attempt, and a second one if the token was rejected and has changed.
  /// After an outage the next request goes to another node.
  http::response send_once(http::request request,
                           std::optional<size_t> chosen_node = {});

  /// Resends the same bytes under the same Idempotency-Key while the response
  /// is transient, `should_retry` returns true and the request's stop flag is
  /// not set. It creates the request's queues again if they are missing.
  http::response send(http::request request,
                      const retry_condition& should_retry);

  void set_role(channel_role role) { role_ = role; }
  size_t server_count() const { return connections_.size(); }
  bool has_one_address() const { return nodes_.has_one_address(); }

private:
  /// Counts the attempts in `request`.
  http::response fail_over(http::request& request,
                           const retry_condition& should_retry);
  /// The time limit of the next attempt, after `stalls` that reached a shorter
  /// one.
  milliseconds patience_of(const http::request& request, unsigned stalls) const;

  const client_options& options_;
  node_selector& nodes_;
  token_source& tokens_;
  queue_definitions& definitions_;
  http::level_gate& level_;
  size_t latest_node_ = 0;
  channel_role role_ = channel_role::worker;
  std::vector<http::connection> connections_; // opened on first use
};

} // namespace queen::sdk
