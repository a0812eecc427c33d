// The format level that each optional feature needs. A feature that may raise
// the level asks `group_context::allows`; one that must not compares with the
// current level. docs/formats.md describes the levels.

#pragma once

#include "persistence/format_level.hpp"

namespace queen::feature {

/// The cluster has an id. A restored cluster has at least this level.
inline constexpr format_level cluster_identity = 2;

/// A pop's reply reports the consumer group's stored conflation and filter.
inline constexpr format_level group_settings = 3;
/// A cursor stores a retry delay.
inline constexpr format_level retry_delay = 3;

/// A stored result has an expiry time of its own.
inline constexpr format_level result_expiry = 4;

/// A cursor stores the worker's name and the last error.
inline constexpr format_level worker_name = 5;
/// Commands name their caller.
inline constexpr format_level caller = 5;
/// Older versions would treat a cluster event as a client's key.
inline constexpr format_level cluster_events = 5;
/// Nodes ask each other for their status and metrics.
inline constexpr format_level peer_queries = 5;

/// Poison isolation, `alsoCompleted`, the origins of dead letters and filter
/// floors.
inline constexpr format_level isolation = 7;
/// A replayed message carries its origin.
inline constexpr format_level replay_origin = 7;
/// An explained pop marks counts that are upper bounds.
inline constexpr format_level approximate_counts = 7;
/// Replies carry `failedIndex`, `retryCount` and renewed partitions.
inline constexpr format_level reply_details = 7;
/// The log records how far the cluster clock lags.
inline constexpr format_level recorded_lag = 7;
/// Storing a subscription again does not overwrite it.
inline constexpr format_level keeps_subscription = 7;
/// A group remembers more than one replaced filter.
inline constexpr format_level filter_history = 7;
/// The groups of a deleted queue are stored.
inline constexpr format_level former_groups = 7;
/// Nodes report their traffic to each other.
inline constexpr format_level traffic_report = 7;

/// A pop's reply marks the batches that follow a lease expiry.
inline constexpr format_level expiry_mark = 8;
/// The reply to a flow policy reports settings without effect.
inline constexpr format_level flow_warning = 8;
/// Cursors record how a job ended, and large queues get a tally.
inline constexpr format_level job_state = 8;
/// Older leaders would take the subscription that a seek creates as final, and
/// reject the filter of the group's first pop.
inline constexpr format_level seek_subscription = 8;
/// The timer index of a deleted queue is erased in the background.
inline constexpr format_level sliced_timer_cleanup = 8;

/// An entry records the subject of its request's token.
inline constexpr format_level principal = 9;
/// Named pops and `onceField`.
inline constexpr format_level pop_hints = 9;
/// A first pop keeps the start of a seek that precedes it in the log.
inline constexpr format_level keeps_seek_start = 9;
/// Earlier versions would boot a fork as an ordinary node.
inline constexpr format_level fork_marker = 9;
/// Retention visits a dead job again once its last dead letter is gone.
inline constexpr format_level relists_dead_jobs = 9;

/// Timer operations and bulk replays have ids that identify a repeat.
inline constexpr format_level dedup_ids = 10;
/// Attempts carry stamps, and fences reject the abandoned ones.
inline constexpr format_level attempt_fences = 10;
/// A request can require that its queues exist.
inline constexpr format_level required_queues = 10;
/// A group records the time of its last restore or forced recovery.
inline constexpr format_level restore_time = 10;
/// A pop with `autoAck` names the subject of its token.
inline constexpr format_level pop_principal = 10;
/// Raft's heartbeats that overtake entries.
inline constexpr format_level keep_alive = 10;
/// A cursor has an epoch, and a pop's reply has that and the timeline.
inline constexpr format_level cursor_epoch = 10;
/// A cursor stores the time of its lease's last renewal.
inline constexpr format_level renewal_time = 10;
/// The log marks an ack that names no lease.
inline constexpr format_level unfenced_acks = 10;
/// A queue records how far retention and cancellations have removed messages.
inline constexpr format_level removal_times = 10;
/// A forced recovery of several members records a random id.
inline constexpr format_level recovery_id = 10;

} // namespace queen::feature
