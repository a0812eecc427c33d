// The state of a message for one consumer group. Every route, count and alert
// gets it from these pure functions.

#pragma once

#include "actors/domain/rows.hpp"

#include <algorithm>

namespace queen::domain {

/// Leaves `pending_since` at 0. A group without a cursor has `{start}` instead.
reader_mark mark_of(const cursor_record& cursor, const queue_options& options);

/// The first message that the group still needs, or the end of the partition.
inline offset_t first_pending(const partition_row& row, offset_t consumed) {
  return std::clamp(consumed, row.first_deliverable(), row.next);
}

/// The message that a job's name stands for: the oldest pending one, or else
/// the newest. A name has several after a replay, or if its id was used again.
inline offset_t current_job(const partition_row& row, offset_t consumed) {
  return std::min(first_pending(row, consumed), row.next - 1);
}

/// Whether a live lease covers the message, and has not acknowledged it.
inline bool is_leased(const cursor_record& cursor, offset_t offset,
                      time_us now) {
  return has_live_lease(cursor, now) &&
         offset >= std::max(cursor.cursor, cursor.batch_start) &&
         offset < cursor.batch_end;
}

/// How many retained messages that is true of, if the lease is live.
inline uint64_t leased_count(const cursor_record& cursor, offset_t log_start) {
  return cursor.batch_end -
         std::min(cursor.batch_end,
                  std::max({cursor.cursor, cursor.batch_start, log_start}));
}

/// `leased`: the message is under a live lease. The group's filter is not
/// applied.
job_status status_of(const partition_row& row, const reader_mark& mark,
                     offset_t offset, bool leased, time_us now);

/// The status with its details. Without a cursor, pass an empty one.
job_progress progress_of(const partition_row& row, const reader_mark& mark,
                         const cursor_record& cursor, offset_t offset,
                         time_us now);

} // namespace queen::domain
