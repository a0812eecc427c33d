// Finds data that requests cannot reach, because its tenant now maps to another
// Raft group. That happens when QUEEN_TENANT_GROUPS is changed or forgotten.

#pragma once

#include "actors/node/node.hpp"
#include "net/gateway/tenant_placement.hpp"

namespace queen::net {

/// Logs each such tenant. The node still starts, because an operator may have
/// left the data behind on purpose. Fails if a store cannot be read.
result<void> warn_of_misplaced_tenants(actors::node& node,
                                       tenant_placement::pinned_tenants pinned);

} // namespace queen::net
