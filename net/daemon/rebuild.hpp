// `queend --rebuild`: replaces the corrupt log or FORMAT file of a single node.

#pragma once

#include "config/settings.hpp"

namespace queen::net {

/// Rebuilds QUEEN_RAFT_DIR and returns the exit status.
int run_rebuild(const config::settings& settings);

} // namespace queen::net
