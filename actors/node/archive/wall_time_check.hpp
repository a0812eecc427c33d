// A target time selects entries by their stamps, which come from the cluster
// clock. This checks that the wall clock would select the same ones. If not,
// nothing records which clock was right, so the operator must name an entry.
// It also checks that no group may have unarchived entries before that time.

#pragma once

#include "actors/node/archive/replay_target.hpp"

namespace queen::actors {

/// Smaller differences between the two clocks are ignored.
inline constexpr int64_t wall_time_tolerance_us = 250'000;

/// Warns if files do not record the difference. Errors: bad_request;
/// format_newer.
result<void> check_wall_time(const persistence::archive_catalog& catalog,
                             domain::time_us time);

} // namespace queen::actors
