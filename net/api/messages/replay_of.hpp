// The `replayOf` member of a message that is the copy of a dead letter.

#pragma once

#include "actors/domain/replay_origin.hpp"
#include "config/ensure.hpp"
#include "config/json/json_writer.hpp"

namespace queen::net {

/// Writes nothing for an ordinary message.
inline void write_replay_of(json_writer& out, std::string_view encoded) {
  if (encoded.empty())
    return;
  auto origin = domain::decode_replay_origin(encoded);
  ENSURE(origin); // only the broker writes it, and its row has a checksum
  out.key("replayOf")
    .begin_object()
    .id_or_null("messageId", origin->message_id)
    .text("transactionId", origin->transaction_id)
    .text("consumerGroup", origin->group);
  if (origin->pushed_at != 0) // else it was not recorded
    out.time("createdAt", origin->pushed_at);
  if (origin->inbox_conflict)
    out.boolean("inboxConflict", true);
  out.end_object();
}

} // namespace queen::net
