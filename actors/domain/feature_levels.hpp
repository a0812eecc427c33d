// The format levels at which behaviour changes. docs/formats.md describes them.

#pragma once

#include "persistence/format_level.hpp"

/// The gates of this release, which compare with a Raft group's current level.
/// No request raises that level. The next release deletes these gates.
namespace queen::feature {

/// The pops of an SDK that does not state its level are refused.
inline constexpr format_level current_sdks_only = 11;
/// Queue options without effect are refused.
inline constexpr format_level no_inert_options = 11;
/// A request with an unknown field, an empty filter or an excessive limit is
/// refused.
inline constexpr format_level nothing_ignored = 11;
/// An ack completes only its message, and a transaction commits only if each
/// of its operations has its stated effect.
inline constexpr format_level exact_effects = 11;
/// A new group starts at the oldest message, and a replay goes to the group
/// that failed.
inline constexpr format_level lossless_groups = 11;
/// A request has limits on its items and partitions.
inline constexpr format_level request_limits = 11;
/// A token needs an expiry, and its scope grants only what it lists. Seeking,
/// shortening retention and turning encryption off need the role admin.
inline constexpr format_level closed_by_default = 11;
/// Encrypting all data includes headers and error texts.
inline constexpr format_level encrypted_texts = 11;
/// A new queue has a backoff, and an ordered one has no retry limit.
inline constexpr format_level patient_retries = 11;

} // namespace queen::feature

/// The levels from which an entry is applied differently. Old logs and archives
/// are replayed by their own rules, so these never change.
namespace queen::applies_from {

/// The cluster has an id. A restored cluster has at least this level.
inline constexpr format_level cluster_identity = 2;
/// Storing a subscription again does not overwrite it.
inline constexpr format_level keeps_subscription = 7;
/// The groups of a deleted queue are stored.
inline constexpr format_level former_groups = 7;
/// The timer index of a deleted queue is erased in the background.
inline constexpr format_level sliced_timer_cleanup = 8;
/// An entry records the subject of its request's token.
inline constexpr format_level principal = 9;
/// A first pop keeps the start of a seek that precedes it in the log.
inline constexpr format_level keeps_seek_start = 9;
/// Retention visits a dead job again once its last dead letter is gone.
inline constexpr format_level relists_dead_jobs = 9;
/// A group records the time of its last restore or forced recovery.
inline constexpr format_level restore_time = 10;
/// A queue records how far retention and cancellations have removed messages.
inline constexpr format_level removal_times = 10;
/// The raise to this level gives the default backoff to queues without a delay.
inline constexpr format_level default_backoff = 11;
/// The default group of a job queue has a subscription. The raise to this level
/// records which queues are older.
inline constexpr format_level stored_default_group = 11;
/// New dead letters are listed by age, so that retention finds them.
inline constexpr format_level dead_letter_retention = 11;

} // namespace queen::applies_from
