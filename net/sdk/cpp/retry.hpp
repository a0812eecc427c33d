// The retry policy, as pure functions. Given an attempt's outcome, the number
// of attempts and the time left, it decides whether, where and when to retry.

#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace queen::client {

using std::chrono::milliseconds;

/// Whether a request with an unknown outcome may be resent.
enum class retry_safety : uint8_t {
  idempotent, // repeating it has no further effect
  with_key,   // safe with an Idempotency-Key
  unsafe,     // it could take effect twice
  unfenced    // only once the earlier attempt has ended
};

/// Whether `target` is a pop without a lease, in any spelling that the broker
/// accepts. Its repeat would take further messages, and lose the first ones.
bool commits_on_delivery(std::string_view target);

/// Decided by the route; `target` may have a query.
retry_safety retry_safety_of(std::string_view method, std::string_view target);

/// Whether an attempt that may have applied is followed by another one. `code`
/// is empty unless the broker itself responded.
bool may_repeat(retry_safety safety, int status, std::string_view code);

struct attempt {
  enum class end : uint8_t {
    not_sent, // no connection was established
    lost,     // sent, but no complete response arrived
    answered
  } how = end::answered;
  int status = 0;
  std::string code; // from an error response
  std::optional<milliseconds> retry_after;
};

struct retry_state {
  unsigned attempts = 1; // including the one that just ended
  unsigned servers = 1;
  /// Whether any server has ever responded. If so, the address is valid and a
  /// connection failure is probably a restart, which is worth waiting for.
  bool has_responded = false;
  milliseconds remaining{0};
};

struct retry_plan {
  bool other_server = false;
  milliseconds wait{0};
};

/// Returns nullopt if the attempt's outcome is final.
std::optional<retry_plan> plan_retry(const attempt& outcome,
                                     retry_safety safety,
                                     const retry_state& state);

} // namespace queen::client
