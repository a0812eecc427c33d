// The actor that takes the checkpoints of all Raft groups of a node.
// The groups share one log, whose segments are freed in order, so a quiet group
// would keep every later segment on disk. When one group takes a checkpoint,
// this actor therefore asks the others to take one too.
//
// A flush that runs out of space stops the node, so a checkpoint waits until it
// fits. The log keeps the entries meanwhile.

#pragma once

#include "actors/replication/applier/applier_actor.hpp"
#include "actors/replication/log_writer/log_writer_actor.hpp"

namespace queen::actors {

/// Names the applier of a store. Sent once per Raft group, in their order,
/// before the group starts.
struct add_applier {
  const persistence::store* store = nullptr;
  applier_actor applier;
};

struct retry_checkpoints {};

using checkpointer_actor =
  checkpoint_taker::extend<caf::reacts_to<add_applier>,
                           caf::reacts_to<retry_checkpoints>>;

struct checkpointer_wiring {
  std::shared_ptr<const log_writer_stats> log;
  std::function<void(const error&)> fatal;
  std::function<void(const std::string&)> notice;
  std::function<result<persistence::disk_space>()> space;
};

checkpointer_actor::behavior_type checkpointer(checkpointer_actor::pointer self,
                                               checkpointer_wiring wiring);

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::add_applier)
QUEEN_MESSAGE(queen::actors::retry_checkpoints)
