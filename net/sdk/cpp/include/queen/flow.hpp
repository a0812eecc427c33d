// The flow policy of a consumer group on a queue, and the leader's view of it.
// Plain values.

#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace queen::sdk {

/// A token bucket: `messages` deliveries in each period `per`.
struct flow_rate {
  int64_t messages = 0;
  std::chrono::milliseconds per{1000};
  /// Unset: what accrues in 100 ms, at least 1.
  std::optional<int64_t> burst = {};
  bool operator==(const flow_rate&) const = default;
};

/// A limit that is unset does not apply.
struct flow_limits {
  /// Partitions leased at once.
  std::optional<int64_t> concurrency = {};
  std::optional<flow_rate> rate = {};
  bool operator==(const flow_limits&) const = default;
};

/// The settings of one named key. Unset limits come from `per_key`.
struct flow_key {
  std::optional<int64_t> concurrency = {};
  std::optional<flow_rate> rate = {};
  /// Keys of equal priority share deliveries in proportion to it: 1 to 1000.
  int64_t weight = 1;
  /// From -9 to 9; higher goes first.
  int64_t priority = 0;
  bool operator==(const flow_key&) const = default;
};

struct flow_policy {
  /// Limits of the whole group.
  std::optional<int64_t> concurrency = {};
  std::optional<flow_rate> rate = {};
  /// A partition's key is its name up to this text. Empty: the whole name.
  std::string key_separator = {};
  /// Limits of each key separately.
  flow_limits per_key = {};
  std::map<std::string, flow_key> keys = {};
  bool operator==(const flow_policy&) const = default;
};

enum class flow_limit : uint8_t { none, rate, concurrency };

struct flow_key_status {
  std::string key;
  int64_t leased = 0;
  /// Partitions that could be delivered but for limits and order.
  int64_t waiting = 0;
  /// Whether `waiting` is an estimate.
  bool approximate = false;
  flow_limit held_by = flow_limit::none;
  /// For a rate limit, the ISO 8601 time of the next token.
  std::string until;
};

struct flow_status {
  /// Without a policy, the other members are empty.
  std::optional<flow_policy> policy;
  int64_t leased = 0;
  /// The limit of the whole group that holds deliveries back.
  flow_limit held_by = flow_limit::none;
  std::string until;
  /// The 100 keys with the most partitions waiting.
  std::vector<flow_key_status> keys;
};

} // namespace queen::sdk
