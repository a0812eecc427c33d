// The store flusher that takes the checkpoints of all Raft groups of a node.
// The groups share one log, whose segments are freed in order, so a quiet group
// would keep every later segment on disk. When one group takes a checkpoint,
// this actor therefore asks the others to take one too.

#pragma once

#include "actors/replication/applier/applier_actor.hpp"
#include "actors/replication/log_writer/log_writer_actor.hpp"

namespace queen::actors {

/// Names the applier of a store. Sent once per Raft group.
struct add_applier {
  const persistence::store* store = nullptr;
  applier_actor applier;
};

using checkpointer_actor =
  store_flusher_actor::extend<caf::reacts_to<add_applier>>;

struct checkpointer_wiring {
  std::shared_ptr<const log_writer_stats> log;
  std::function<void(const error&)> fatal;
};

checkpointer_actor::behavior_type checkpointer(checkpointer_actor::pointer self,
                                               checkpointer_wiring wiring);

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::add_applier)
