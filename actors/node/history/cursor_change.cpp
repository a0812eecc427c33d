#include "actors/node/history/cursor_change.hpp"

namespace queen::actors {

cursor_change classify_cursor(const domain::cursor_record& before,
                              const domain::cursor_record& after,
                              domain::time_us now, bool has_dead_letter) {
  cursor_change out;
  const bool is_leased = !after.lease_id.nil();
  if (is_leased && after.lease_id != before.lease_id)
    return out; // a pop
  const bool advanced = after.cursor > before.cursor;
  const bool is_auto_ack = advanced && after.batch_start < after.batch_end &&
                           after.batch_end == after.cursor;
  const bool ack_ended_lease =
    !before.lease_id.nil() && after.released_lease == before.lease_id;
  // An ack without a lease writes the same row as a seek.
  if (advanced && (is_auto_ack || ack_ended_lease || is_leased)) {
    out.acked_from = is_auto_ack ? after.batch_start : before.cursor;
    out.acked_end = after.cursor;
  } else {
    out.moved = after.cursor != before.cursor;
  }
  const bool ended_early = ack_ended_lease && has_live_lease(before, now) &&
                           after.cursor < before.batch_end;
  const bool has_new_error =
    !after.last_error.empty() &&
    (advanced || after.last_error != before.last_error);
  out.retried = (ended_early && !has_dead_letter) || has_new_error ||
                after.retries > (advanced ? 0 : before.retries) ||
                after.held_until > std::max(before.held_until, now);
  out.delay_ended = !out.retried && after.cursor == before.cursor &&
                    before.held_until > now && after.held_until <= now;
  return out;
}

} // namespace queen::actors
