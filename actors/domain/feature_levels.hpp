// The format levels of optional fields. An actor sets such a field only if
// `group_context::can_write` allows its level; docs/formats.md lists what each
// level brings.

#pragma once

#include "persistence/format_level.hpp"

namespace queen::domain {

/// Named pops and `onceField`. Neither raises the level.
inline constexpr format_level pop_hints_level = 9;
/// A pop's reply reports the consumer group's stored conflation and filter.
inline constexpr format_level group_settings_level = 3;
/// A cursor stores a retry delay.
inline constexpr format_level retry_delay_level = 3;
/// A cursor stores the worker's name and the last error.
inline constexpr format_level worker_name_level = 5;
/// Poison isolation, `alsoCompleted`, the origins of dead letters and filter
/// floors.
inline constexpr format_level isolation_level = 7;
/// A stored result has an expiry time of its own.
inline constexpr format_level result_expiry_level = 4;
/// An explained pop marks counts that are upper bounds.
inline constexpr format_level approximate_counts_level = 7;
/// Replies carry `failedIndex`, `retryCount` and renewed partitions.
inline constexpr format_level reply_details_level = 7;
/// The log records how far the cluster clock lags.
inline constexpr format_level recorded_lag_level = 7;
/// A pop's reply marks the batches that follow a lease expiry.
inline constexpr format_level expiry_mark_level = 8;
/// The reply to a flow policy reports settings without effect.
inline constexpr format_level flow_warning_level = 8;
/// Cursors record how a job ended, and large queues get a tally. Neither raises
/// the level.
inline constexpr format_level job_state_level = 8;

} // namespace queen::domain
