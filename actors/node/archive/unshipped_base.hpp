// Detects a finished base that stays in the archive's directory. Blocks.

#pragma once

#include "persistence/archive/archive_spool.hpp"

namespace queen::actors {

/// Errors: timeout if a finished base of the spool's node still holds files six
/// hours after it began; io_failed.
result<void> check_bases_shipped(persistence::disk& storage,
                                 const persistence::archive_spool& spool,
                                 int64_t now_us);

} // namespace queen::actors
