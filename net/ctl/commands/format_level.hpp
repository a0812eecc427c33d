// The cluster's format level: `cluster format`, and the warning that a cluster
// still needs that command.

#pragma once

#include "net/ctl/command_context.hpp"

namespace queen::ctl {

/// Lists the workers that the raise stops, asks for confirmation, and raises.
int raise_format(command_context& ctx, int64_t level);

/// Warns if the cluster is below the level that the SDKs need.
void warn_if_level_is_low(command_context& ctx);

} // namespace queen::ctl
