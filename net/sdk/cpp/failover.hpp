// The failover policy, as pure functions. Every SDK passes
// tests/conformance/golden/failover.json.

#pragma once

#include "net/sdk/cpp/retry.hpp"

namespace queen::client::failover {

/// `wait` repeats the request at the same node, and `move` at the next one.
enum class action : uint8_t { report, wait, move };
/// The limit that a failed attempt counts against. Every node fails in an
/// election, so it allows a second round.
enum class budget : uint8_t { none, outage, election, capacity };

struct reaction {
  action next = action::report;
  budget limit = budget::none;
  /// The node gets no new requests until it passes a probe.
  bool avoids_node = false;
  /// The attempt may have taken effect, or may still do so.
  bool in_doubt = false;
};

/// Judges a failed attempt. `code` is empty unless the broker itself responded.
reaction react_to(attempt::end ending, int status, std::string_view code);

/// An unhealthy node keeps its open requests, which it may still finish. A
/// silent one loses them.
enum class health : uint8_t { healthy, unhealthy, silent };

/// Judges a probe of /health. The status is 0 without a response.
health health_of(bool timed_out, int status, bool from_broker);

/// With one address for a cluster, no probe can choose its node. A request that
/// should be prompt is therefore repeated on a new connection after this time.
/// `stalls` counts such repeats so far.
std::optional<milliseconds> stall_limit(std::string_view target,
                                        size_t body_bytes, unsigned stalls);

/// With one address for a cluster, only the end of a long poll shows that its
/// node is alive.
constexpr std::chrono::seconds one_address_poll{5};

/// Judges the response to a keyed write whose first attempt in doubt began
/// `doubt` ago. `is_final` says that it has the header Queen-Final.
bool leaves_outcome_unknown(int status, std::string_view body, bool is_final,
                            milliseconds doubt);

} // namespace queen::client::failover
