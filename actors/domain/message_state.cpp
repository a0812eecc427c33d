#include "actors/domain/message_state.hpp"

namespace queen::domain {

reader_mark mark_of(const cursor_record& cursor, const queue_options& options) {
  return {.consumed = cursor.cursor,
          .delivered = cursor.seen_below,
          .has_cursor = true,
          .has_released = !cursor.released_lease.nil(),
          .has_lease = !cursor.lease_id.nil(),
          .outcome = cursor.end ? cursor.end->status : job_status::waiting,
          .held_until = held_until(cursor, options)};
}

job_status status_of(const partition_row& row, const reader_mark& mark,
                     offset_t offset, bool leased, time_us now) {
  if (offset >= mark.consumed) {
    if (offset < row.cancelled_end)
      return job_status::cancelled;
    if (leased)
      return job_status::running;
    return mark.held_until > now ? job_status::retrying : job_status::waiting;
  }
  if (is_finished(mark.outcome) && offset + 1 == mark.consumed)
    return mark.outcome;
  if (offset >= mark.delivered)
    return job_status::skipped;
  // Before level 8, only its dead letter shows that a job failed.
  return row.dead_letters != 0 ? job_status::dead : job_status::completed;
}

job_progress progress_of(const partition_row& row, const reader_mark& mark,
                         const cursor_record& cursor, offset_t offset,
                         time_us now) {
  const bool leased = is_leased(cursor, offset, now);
  job_progress out{.status = status_of(row, mark, offset, leased, now)};
  if (out.status == job_status::running) {
    out.lease = cursor.lease_id;
    out.lease_expires_at = cursor.expires_at;
    out.worker = cursor.worker;
  } else if (out.status == job_status::retrying) {
    out.next_attempt_at = mark.held_until;
  } else if (out.status == job_status::cancelled) {
    out.finished_at = row.cancelled_at;
  }
  if (offset == cursor.cursor) {
    out.attempts = offset < cursor.seen_below ? cursor.redeliveries : 0;
    out.retries = cursor.retries;
    out.error = cursor.last_error;
  } else if (cursor.end && offset + 1 == cursor.cursor) {
    out.attempts = cursor.end->attempts;
    out.retries = cursor.end->retries;
    out.error = cursor.end->error;
    out.finished_at = cursor.end->at;
  }
  return out;
}

} // namespace queen::domain
