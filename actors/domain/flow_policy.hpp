// A consumer group's flow policy on one queue: its limits, and the order in
// which its keys are served (docs/design/runtime.md).

#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace queen::domain {

struct flow_rate {
  uint32_t messages = 0; // 0: no limit
  uint32_t per_ms = 0;
  uint32_t burst = 0;

  bool is_limit() const { return messages != 0; }
  bool operator==(const flow_rate&) const = default;
};
template <class Codec>
void describe(Codec& field, flow_rate& x) {
  field(x.messages);
  field(x.per_ms);
  field(x.burst);
}

struct flow_limits {
  uint32_t concurrency = 0; // leased partitions; 0: no limit
  flow_rate rate = {};

  bool operator==(const flow_limits&) const = default;
};
template <class Codec>
void describe(Codec& field, flow_limits& x) {
  field(x.concurrency);
  field(x.rate);
}

struct named_key {
  std::string name;
  flow_limits limits = {}; // those that are absent come from `per_key`
  uint32_t weight = 1;
  int64_t priority = 0;

  bool operator==(const named_key&) const = default;
};
template <class Codec>
void describe(Codec& field, named_key& x) {
  field(x.name);
  field(x.limits);
  field(x.weight);
  field(x.priority);
}

struct flow_policy {
  flow_limits group = {};
  std::string key_separator = {}; // empty: every partition is its own key
  flow_limits per_key = {};
  std::vector<named_key> keys = {}; // sorted by name

  bool operator==(const flow_policy&) const = default;
};
template <class Codec>
void describe(Codec& field, flow_policy& x) {
  field(x.group);
  field(x.key_separator);
  field(x.per_key);
  field(x.keys);
}

/// A view into `partition`.
std::string_view key_of(const flow_policy& policy, std::string_view partition);
/// Null if the policy does not name the key.
const named_key* find_named_key(const flow_policy& policy,
                                std::string_view key);
flow_limits limits_of(const flow_policy& policy, std::string_view key);

inline constexpr size_t named_keys_max = 1'000;

/// The policy as the API shows and accepts it.
std::string to_json(const flow_policy& policy);

} // namespace queen::domain
