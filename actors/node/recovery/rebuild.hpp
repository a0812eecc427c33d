// Rebuilds the corrupt log or FORMAT file of a stopped node that is the only
// voter, from its verified stores and the readable rest of its log.

#pragma once

#include "actors/node/node.hpp"

namespace queen::actors {

/// Keeps the replaced files in a `corrupt-<n>` folder, and reports its work to
/// `parts.notice`. After a crash, call it again. Errors: recovery_needed if an
/// entry could be lost or the node has other voters; damaged if a store is
/// corrupt; bad_setting, format_newer, io_failed.
result<void> rebuild_directory(const node_settings& settings,
                               const node_parts& parts);

} // namespace queen::actors
