// Serves one read-only command from committed state, then exits. A waiting
// fetch registers for appends to its partitions and reads again when one
// arrives.

#pragma once

#include "actors/protocol/group_context.hpp"
#include "actors/runtime/wake.hpp"

#include <caf/typed_event_based_actor.hpp>

namespace queen::actors {

struct continue_read {};
struct cancel_query {};

using query_actor = caf::typed_actor<
  // The read barrier has passed, or an entry concerns a waiting fetch.
  caf::reacts_to<applied>,
  // The fetch's wait has expired.
  caf::reacts_to<wake>,
  // Sent to itself to run the next slice of a long read.
  caf::reacts_to<continue_read>,
  // The client has left or timed out.
  caf::reacts_to<cancel_query>>;

query_actor::behavior_type query(query_actor::pointer self, context_ptr context,
                                 std::shared_ptr<const domain::command> command,
                                 domain::reply_to client);

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::continue_read)
QUEEN_MESSAGE(queen::actors::cancel_query)
