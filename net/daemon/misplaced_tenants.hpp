// Finds data that requests cannot reach, because its tenant now maps to another
// Raft group. That happens when QUEEN_TENANT_GROUPS is changed or forgotten.

#pragma once

#include "actors/node/node.hpp"

namespace queen::net {

/// Logs each such tenant and reports it to the node's tenant_guard. The node
/// still starts and serves the other tenants. Fails if a store cannot be read.
result<void> warn_of_misplaced_tenants(actors::node& node);

} // namespace queen::net
