#include "actors/domain/flow_policy.hpp"

#include "config/json/json_writer.hpp"

#include <algorithm>

namespace queen::domain {

namespace {

void write_flow_limits(json_writer& out, const flow_limits& limits) {
  if (limits.concurrency != 0)
    out.number("concurrency", limits.concurrency);
  else
    out.null("concurrency");
  if (!limits.rate.is_limit()) {
    out.null("rate");
    return;
  }
  out.key("rate")
    .begin_object()
    .number("messages", limits.rate.messages)
    .number("perMs", limits.rate.per_ms)
    .number("burst", limits.rate.burst)
    .end_object();
}

} // namespace

std::string_view key_of(const flow_policy& policy, std::string_view partition) {
  return policy.key_separator.empty()
           ? partition
           : partition.substr(0, partition.find(policy.key_separator));
}

const named_key* find_named_key(const flow_policy& policy,
                                std::string_view key) {
  const auto found = std::lower_bound(
    policy.keys.begin(), policy.keys.end(), key,
    [](const auto& named, std::string_view name) { return named.name < name; });
  return found != policy.keys.end() && found->name == key ? &*found : nullptr;
}

flow_limits limits_of(const flow_policy& policy, std::string_view key) {
  auto limits = policy.per_key;
  if (const auto* named = find_named_key(policy, key)) {
    if (named->limits.concurrency != 0)
      limits.concurrency = named->limits.concurrency;
    if (named->limits.rate.is_limit())
      limits.rate = named->limits.rate;
  }
  return limits;
}

std::string to_json(const flow_policy& policy) {
  json_writer out;
  out.begin_object();
  write_flow_limits(out, policy.group);
  out.text_or_null("keySeparator", policy.key_separator);
  if (policy.per_key == flow_limits{}) {
    out.null("perKey");
  } else {
    out.key("perKey").begin_object();
    write_flow_limits(out, policy.per_key);
    out.end_object();
  }
  out.key("keys").begin_object();
  for (const auto& named : policy.keys) {
    out.name(named.name).begin_object();
    write_flow_limits(out, named.limits);
    out.number("weight", named.weight)
      .raw("priority", std::to_string(named.priority))
      .end_object();
  }
  return out.end_object().end_object().take();
}

} // namespace queen::domain
