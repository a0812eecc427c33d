// The commands that read a backup or an archive: `queend --restore`, `--fork`
// and `--history`.

#pragma once

#include "config/settings.hpp"

#include <string>

namespace queen::net {

/// Whether the arguments start with one of these commands and its directory.
bool is_replay_command(const std::vector<std::string>& arguments);

/// Returns the exit status.
int run_replay_command(const config::settings& settings,
                       const std::vector<std::string>& arguments,
                       const config::environment& variables);

} // namespace queen::net
