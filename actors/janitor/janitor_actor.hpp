// Runs a janitor_state on the leader of a Raft group. It proposes one entry at
// a time and pauses in between. No request waits for it.

#pragma once

#include "actors/protocol/group_context.hpp"
#include "actors/runtime/wake.hpp"

#include <caf/typed_event_based_actor.hpp>

#include <set>

namespace queen::actors {

/// To itself: a test has advanced the manual clock.
struct time_moved {};

/// To the tenant group: propose as much of this entry as is still true.
struct propose_cleanup {
  uint64_t epoch = 0;
  std::shared_ptr<domain::log_entry> entry;
  /// The options from which its trims were planned.
  std::map<domain::queue_id, domain::queue_options> options = {};
};

/// That entry has applied.
struct cleanup_finished {
  std::set<domain::queue_id> unfinished_queues; // with shortened trims
};

using cleanup_proposer = caf::typed_actor<caf::reacts_to<propose_cleanup>>;

using janitor_actor = caf::typed_actor<
  // Queues have changed, or its own entry was applied.
  caf::reacts_to<applied>, caf::reacts_to<cleanup_finished>,
  // Run a step. After `time_moved`, run steps until nothing is due.
  caf::reacts_to<wake>, caf::reacts_to<time_moved>>;

janitor_actor::behavior_type janitor(janitor_actor::pointer self,
                                     context_ptr context,
                                     cleanup_proposer tenant_group);

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::time_moved)
QUEEN_MESSAGE(queen::actors::propose_cleanup)
QUEEN_MESSAGE(queen::actors::cleanup_finished)
