// The gap in key versions after which no lock token or watch position of lost
// members can be mistaken for a new one. For the applier's thread.

#pragma once

#include "actors/applier/pending_rows.hpp"
#include "actors/domain/rows.hpp"

namespace queen::actors {

/// Moves the versions of every tenant to `from` or above, and resets all
/// watches. Errors: damaged.
result<void> leave_version_gap(pending_rows& rows, domain::version_t from,
                               format_level level);

} // namespace queen::actors
