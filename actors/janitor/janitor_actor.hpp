// Runs a janitor_state on the leader of a Raft group. It proposes one entry at
// a time and pauses in between. No request waits for it.

#pragma once

#include "actors/protocol/group_context.hpp"
#include "actors/runtime/wake.hpp"

#include <caf/typed_event_based_actor.hpp>

namespace queen::actors {

/// To itself: a test has advanced the manual clock.
struct time_moved {};

/// To the tenant group: propose this entry, without those of its idle
/// partitions that are in use.
struct propose_removal : propose {};
using removal_proposer = caf::typed_actor<caf::reacts_to<propose_removal>>;

using janitor_actor = caf::typed_actor<
  // Queues have changed, or its own entry was applied.
  caf::reacts_to<applied>,
  // Run a step. After `time_moved`, run steps until nothing is due.
  caf::reacts_to<wake>, caf::reacts_to<time_moved>>;

janitor_actor::behavior_type janitor(janitor_actor::pointer self,
                                     context_ptr context,
                                     removal_proposer tenant_group);

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::time_moved)
QUEEN_MESSAGE(queen::actors::propose_removal)
