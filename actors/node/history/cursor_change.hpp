// The log has a cursor's new row, not the request that led to it. This infers
// the request from the rows that lease_state writes. Pure.

#pragma once

#include "actors/domain/effects.hpp"

namespace queen::actors {

struct cursor_change {
  /// A consumer finished these messages, except those that its filter skipped.
  domain::offset_t acked_from = 0, acked_end = 0;
  bool retried = false;     // the message at the new cursor is delivered again
  bool moved = false;       // by a seek, a skip, or an ack without a lease
  bool delay_ended = false; // by an operator

  bool operator==(const cursor_change&) const = default;
};

/// `has_dead_letter`: the entry files one for this cursor.
cursor_change classify_cursor(const domain::cursor_record& before,
                              const domain::cursor_record& after,
                              domain::time_us now, bool has_dead_letter);

} // namespace queen::actors
