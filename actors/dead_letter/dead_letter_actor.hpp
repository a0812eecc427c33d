// Replays one dead letter or purges dead letters. The actor finds them in
// committed rows and submits ordinary transactions to the tenant group. One
// actor serves one request and exits after replying.

#pragma once

#include "actors/protocol/group_context.hpp"

#include <caf/typed_event_based_actor.hpp>

namespace queen::actors {

struct continue_search {};
/// The reply to a transaction that the actor submitted.
struct dead_letter_write_done {
  domain::reply reply;
  uint64_t tag = 0; // as passed to `reply_to_actor`
};

using dead_letter_actor = caf::typed_actor<
  // Sent to itself to read the next slice.
  caf::reacts_to<continue_search>,
  // A submitted transaction has committed or failed.
  caf::reacts_to<dead_letter_write_done>>;

/// Returns a reply handle that delivers `dead_letter_write_done` to `actor`.
domain::reply_to reply_to_actor(dead_letter_actor actor, uint64_t tag = 0);

/// The command is a replay_dead_letter or a remove_dead_letters.
dead_letter_actor::behavior_type
dead_letter_behavior(dead_letter_actor::pointer self, context_ptr context,
                     tenant_group_handle tenant_group, request received);

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::continue_search)
QUEEN_MESSAGE(queen::actors::dead_letter_write_done)
