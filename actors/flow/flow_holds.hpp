// Shows a consumer group's limits in the states of its partitions. Pure.

#pragma once

#include "actors/domain/resources/flow.hpp"

#include <map>

namespace queen::actors {

class flow_holds {
public:
  /// Further keys at a limit appear as `ready`.
  static constexpr uint32_t keys_max = 10'000;

  static domain::describe_flow request(const domain::uuid& tenant,
                                       std::string group, std::string queue) {
    return {tenant, std::move(group), std::move(queue), keys_max, true};
  }

  /// `view` is the reply to `request`.
  explicit flow_holds(const domain::flow_reply& view)
    : policy_(view.policy.value_or(domain::flow_policy{})), group_(view.usage) {
    for (const auto& held : view.keys)
      keys_.emplace(held.key, held.usage);
  }

  /// Changes only a partition that is `ready`. Of two limits, the one that ends
  /// last is shown.
  void apply(domain::held_partition& partition) const {
    if (partition.reason != domain::hold_reason::ready)
      return;
    auto usage = group_;
    const auto key = keys_.find(key_of(policy_, partition.partition));
    if (key != keys_.end() &&
        std::pair{key->second.held_by, key->second.until} >
          std::pair{usage.held_by, usage.until})
      usage = key->second;
    partition.reason = usage.held_by;
    partition.until = usage.until;
  }

private:
  domain::flow_policy policy_;
  domain::flow_usage group_;
  std::map<std::string, domain::flow_usage, std::less<>> keys_;
};

} // namespace queen::actors
