// Leaves a gap in KV versions after a forced recovery, so that a lock token or
// watch position issued by the lost members cannot be mistaken for a new one.
// Runs on the applier's thread.

#pragma once

#include "actors/domain/rows.hpp"
#include "actors/replication/applier/pending_rows.hpp"

namespace queen::actors {

/// Keeps a gap even if versions are already above the wall clock, as after an
/// earlier recovery under a clock that was ahead.
inline constexpr domain::version_t version_gap_min = 1'000'000'000;

/// Whether a row of the version table belongs to audit events. Their versions
/// are stamps, which must not move those of clients.
bool is_event_version(std::string_view row_key);

/// The time to record for a restore or forced recovery. It follows every stamp
/// that survives and the previous such time, even if the wall clock is behind.
domain::time_us restore_time(domain::time_us wall, domain::time_us last_stamp,
                             std::optional<uint64_t> previous);

/// Moves the versions of every tenant to `from` or above, resets all watches
/// and records the time. `from` is the leader's wall clock. Errors: damaged.
result<void> leave_version_gap(pending_rows& rows, domain::version_t from,
                               domain::time_us last_stamp, format_level level);

} // namespace queen::actors
