// Relates the acks of one request to the messages between them. Pure.

#pragma once

#include "actors/domain/replies.hpp"

#include <span>

namespace queen::actors {

class message_lookup;

/// An ack of a message that the cursor has not passed.
struct resolved_ack {
  size_t result = 0; // position in the result's acks
  uint32_t item = 0; // position in the request's acks
  domain::offset_t offset = 0;
  domain::ack_status status = domain::ack_status::completed;
  bool through = false;

  /// Whether it is void unless the cursor passes its message.
  bool finishes() const {
    return status == domain::ack_status::completed ||
           status == domain::ack_status::dlq;
  }
};

/// Where the cursor is, and where all acks together would move it.
struct cursor_move {
  domain::offset_t from = 0, to = 0;
};

/// Keeps the request's order among the acks of one message.
void sort_by_offset(std::span<resolved_ack> acks);

/// The sorted acks from the first one that would complete a message which no
/// ack names, and which no ack with `through` covers. Empty if there is none.
std::span<const resolved_ack>
behind_unfinished(std::span<const resolved_ack> acks, cursor_move move,
                  message_lookup& messages);

/// Gives each of the sorted acks the number of completed messages between the
/// previous ack's message and its own.
void count_unnamed(std::span<const resolved_ack> acks, cursor_move move,
                   message_lookup& messages,
                   std::span<domain::ack_result> results);

} // namespace queen::actors
