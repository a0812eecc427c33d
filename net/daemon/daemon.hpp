// The broker process: turns settings into a node with its actors, peer links
// and HTTP front end, and runs until a signal stops it.

#pragma once

#include "actors/node/archive/archive_settings.hpp"
#include "config/error.hpp"
#include "config/settings.hpp"

namespace queen::net {

/// Logs why the process is exiting and returns its exit status.
int log_failure(const error& failure);

/// Runs until a signal stops it, and returns the exit status. `manager` is the
/// service manager's notification socket (service_manager.hpp).
int run_broker(const config::settings& settings, const std::string& manager,
               const std::optional<actors::fork_origin>& fork = std::nullopt);

} // namespace queen::net
