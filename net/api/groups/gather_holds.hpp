// Asks the leader what the flow policies of some consumer groups hold back.
// Other nodes have the policies, but not the state of their limits.

#pragma once

#include "actors/domain/resources/flow.hpp"
#include "net/api/node_task.hpp"

#include <compare>
#include <map>

namespace queen::net {

struct policy_owner {
  std::string queue, group;

  auto operator<=>(const policy_owner&) const = default;
};
/// Replies to `flow_holds::request`.
using gathered_holds = std::map<policy_owner, domain::flow_reply>;

/// The most requests that one call makes.
inline constexpr size_t gathered_holds_max = 64;

/// Asks about the first `gathered_holds_max` of `owners`. Those that the leader
/// does not report within two seconds are missing from the result.
///
/// Call on the read executor. `on_done` runs there too: at once, if `owners` is
/// empty. `services` must stay valid for as long as `on_done` exists.
void gather_holds(const node_services& services, const domain::uuid& tenant,
                  std::vector<policy_owner> owners,
                  std::function<void(const gathered_holds&)> on_done);

} // namespace queen::net
