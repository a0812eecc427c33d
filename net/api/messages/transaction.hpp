// The transaction route, which commits acks, pushes, KV writes and timers
// atomically, and the results that it shares with the steps route.

#pragma once

#include "actors/domain/replies.hpp"
#include "config/json/json_writer.hpp"

namespace queen::net {

/// Writes a rollback, or the short result of a transaction that asked for one.
void write_short_result(json_writer& out, const domain::transaction& command,
                        const domain::transaction_reply& reply);

/// Writes the result of a step on which no vote was taken.
void write_step_error(json_writer& out, const domain::transaction& command,
                      const error& failure);

} // namespace queen::net
