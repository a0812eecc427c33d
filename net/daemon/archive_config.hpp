// Checks the settings of the archive and of a fork.

#pragma once

#include "actors/node/archive/archive_settings.hpp"
#include "config/settings.hpp"

namespace queen::net {

/// Its directory is empty if the node does not archive. Errors: bad_setting.
result<actors::archive_settings>
archive_settings_of(const config::settings& settings);

/// Whether the node has archived from its data directory, and no longer will.
bool has_stopped_archiving(const config::settings& settings);

/// Errors: bad_setting if the node could reach others, or be reached by them.
result<void> check_fork_settings(const config::settings& settings);
/// Errors: bad_setting if the data directory is a fork's.
result<void> check_not_fork(const config::settings& settings);

} // namespace queen::net
