// Detects that an archive lacks the last files of a Raft group, from the commit
// indexes in the files of the other groups. Only reads. Blocks.

#pragma once

#include "persistence/archive/archive_catalog.hpp"

namespace queen::persistence {

/// A loss in the archive's last minute only causes a warning, because files
/// ship in parallel. Errors: recovery_needed for an earlier loss.
result<void> check_group_tails(const archive_catalog& catalog);

} // namespace queen::persistence
