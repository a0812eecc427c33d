// Commands that set and describe flow policies.

#pragma once

#include "actors/domain/flow_policy.hpp"
#include "actors/domain/resources/pop.hpp"

namespace queen::domain {

struct set_flow {
  static constexpr bool changes_group = true;
  uuid tenant;
  std::string group, queue;
  std::optional<flow_policy> policy; // none: remove it
  std::string principal;
  bool keeps_keys = false; // stored keys that the policy does not name stay
};
template <class Codec>
void describe(Codec& field, set_flow& x) {
  field(x.tenant);
  field(x.group);
  field(x.queue);
  field(x.policy);
  field(x.principal);
  field.since(9, x.keeps_keys);
}

/// Asks for the policy and the leader's view of it.
struct describe_flow {
  uuid tenant;
  std::string group, queue;
  uint32_t keys_max = 0;  // those with the most waiting partitions
  bool held_only = false; // omit keys that are within their limits
};
template <class Codec>
void describe(Codec& field, describe_flow& x) {
  field(x.tenant);
  field(x.group);
  field(x.queue);
  field(x.keys_max);
  field(x.held_only);
}

/// The state of the limits of a group or a key.
struct flow_usage {
  uint64_t leased = 0;                      // partitions
  hold_reason held_by = hold_reason::ready; // or one of the two limits
  time_us until = 0;                        // of a rate limit
};
template <class Codec>
void describe(Codec& field, flow_usage& x) {
  field(x.leased);
  field.choice(x.held_by, hold_reason::concurrency_limit);
  field(x.until);
}

struct key_flow {
  std::string key;
  flow_usage usage;
  uint64_t waiting = 0;     // partitions
  bool approximate = false; // `waiting` is an estimate
};
template <class Codec>
void describe(Codec& field, key_flow& x) {
  field(x.key);
  field(x.usage);
  field(x.waiting);
  field(x.approximate);
}

struct flow_reply {
  bool queue_exists = false;
  std::optional<flow_policy> policy = std::nullopt;
  flow_usage usage = {};
  std::vector<key_flow> keys = {};
  /// The policy that was set has settings for keys, but every job is its own
  /// key.
  bool lacks_separator = false;
};
template <class Codec>
void describe(Codec& field, flow_reply& x) {
  field(x.queue_exists);
  field(x.policy);
  field(x.usage);
  field(x.keys);
  field.since(8, x.lacks_separator);
}

} // namespace queen::domain
