#include "tests/sim/checkers/flow_limits.hpp"

#include <algorithm>
#include <optional>

namespace queen::sim {

namespace {

/// What a limit applies to: the whole group, or one key.
struct limit_scope {
  std::optional<std::string> key;
  std::string separator;

  auto operator<=>(const limit_scope&) const = default;

  static limit_scope of_key(const std::string& partition,
                            const std::string& separator) {
    return {separator.empty() ? partition
                              : partition.substr(0, partition.find(separator)),
            separator};
  }
  bool contains(const std::string& partition) const {
    return !key || of_key(partition, separator) == *this;
  }
  std::string name() const { return key ? "key " + *key : "the group"; }

  flow_bounds bounds_in(const flow_rules& policy) const {
    if (!key)
      return policy.group;
    if (policy.separator != separator)
      return {};
    auto bounds = policy.per_key;
    if (const auto named = policy.keys.find(*key); named != policy.keys.end()) {
      if (named->second.concurrency != 0)
        bounds.concurrency = named->second.concurrency;
      if (named->second.rate.messages != 0)
        bounds.rate = named->second.rate;
    }
    return bounds;
  }
};

std::vector<limit_scope> scopes_of(const flow_history& history,
                                   const flow_event& grant) {
  return {{},
          limit_scope::of_key(grant.partition,
                              history.policies[grant.last_policy].separator)};
}

/// The loosest limit among the grant's policies; 0: one of them has none.
uint32_t concurrency_for(const flow_history& history, const flow_event& grant,
                         const limit_scope& scope) {
  uint32_t loosest = 0;
  for (auto i = grant.first_policy; i <= grant.last_policy; ++i) {
    const auto limit = scope.bounds_in(history.policies[i]).concurrency;
    if (limit == 0)
      return 0;
    loosest = std::max(loosest, limit);
  }
  return loosest;
}

/// When each event's lease ends. One that is renewed later cannot have ended
/// before that, whatever the stamps in between say.
std::vector<int64_t> lease_ends(const std::vector<flow_event>& events) {
  std::vector<int64_t> ends(events.size());
  std::map<std::string, bool> renewed_next;
  for (auto i = events.size(); i-- > 0;) {
    auto& renewed = renewed_next[events[i].partition];
    ends[i] = renewed ? never : events[i].expires_at;
    renewed = events[i].type == flow_event::kind::renewal;
  }
  return ends;
}

/// Returns the complaint about the first interval that has too many messages.
complaints check_intervals(const limit_scope& scope, const rate_bound& rate,
                           const std::vector<const flow_event*>& grants) {
  const auto period_us = rate.per_ms * 1000;
  for (size_t last = 0; last < grants.size(); ++last) {
    int64_t messages = 0;
    for (auto first = last + 1; first-- > 0;) {
      messages += grants[first]->messages;
      const auto length_us = grants[last]->stamp - grants[first]->stamp;
      if ((messages - rate.burst) * period_us > length_us * rate.messages)
        return {scope.name() + " got " + std::to_string(messages) +
                " messages in the " + std::to_string(length_us) +
                " us up to stamp " + std::to_string(grants[last]->stamp) +
                ", at " + std::to_string(rate.messages) + " per " +
                std::to_string(rate.per_ms) + " ms with a burst of " +
                std::to_string(rate.burst)};
    }
  }
  return {};
}

} // namespace

complaints check_concurrency(const flow_history& history) {
  const auto ends = lease_ends(history.events);
  std::map<std::string, int64_t> leased_until; // by partition
  for (size_t i = 0; i < history.events.size(); ++i) {
    const auto& event = history.events[i];
    leased_until[event.partition] = ends[i];
    if (event.type != flow_event::kind::grant || event.expires_at == 0)
      continue;
    for (const auto& scope : scopes_of(history, event)) {
      const auto limit = concurrency_for(history, event, scope);
      uint32_t live = 0;
      std::string names;
      for (const auto& [partition, until] : leased_until)
        if (until > event.stamp && scope.contains(partition)) {
          ++live;
          names.append(" ").append(partition);
        }
      if (limit != 0 && live > limit)
        return {"the lease on " + event.partition + " at stamp " +
                std::to_string(event.stamp) + " exceeds the concurrency " +
                std::to_string(limit) + " of " + scope.name() +
                "; leased:" + names};
    }
  }
  return {};
}

complaints check_rate(const flow_history& history) {
  // By scope, and by the policy that introduced its rate.
  std::map<std::pair<limit_scope, size_t>, std::vector<const flow_event*>> runs;
  for (const auto& event : history.events) {
    if (event.type != flow_event::kind::grant)
      continue;
    for (const auto& scope : scopes_of(history, event)) {
      auto since = event.last_policy;
      const auto rate = scope.bounds_in(history.policies[since]).rate;
      while (since > 0 &&
             scope.bounds_in(history.policies[since - 1]).rate == rate)
        --since;
      if (rate.messages != 0 && since <= event.first_policy)
        runs[{scope, since}].push_back(&event);
    }
  }
  complaints out;
  for (const auto& [run, grants] : runs) {
    const auto& [scope, since] = run;
    add(out, check_intervals(
               scope, scope.bounds_in(history.policies[since]).rate, grants));
  }
  return out;
}

} // namespace queen::sim
