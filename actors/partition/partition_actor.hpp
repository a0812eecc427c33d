// The actor for one partition. With a partition_state it checks pushes against
// the dedup window, caches recent messages and serves batches to leases. It
// reads the store but never writes it.

#pragma once

#include "actors/partition/partition_messages.hpp"
#include "actors/protocol/actor_binding.hpp"
#include "actors/protocol/actor_budget.hpp"
#include "actors/protocol/group_context.hpp"
#include "actors/runtime/wake.hpp"

#include <caf/typed_event_based_actor.hpp>

namespace queen::actors {

struct load_dedup_window {};

struct partition_identity {
  domain::queue_id queue_id = 0;
  domain::partition_id id = 0;
  std::string queue, name;
  bool stored = false; // false: planned, no entry has created it yet
  /// Its entry may resolve to other ids: the queue is only planned too, or a
  /// partition of this name is being removed.
  bool ids_may_change = false;
};

using bind_partition = bind_actor<partition_identity>;

using partition_actor = caf::typed_actor<
  // The partition to serve from now on. Precedes all other messages.
  caf::reacts_to<bind_partition>,
  // Pushes to vote on.
  caf::reacts_to<prepare>,
  // A transaction that holds a reservation has been decided.
  caf::reacts_to<decided>,
  // Its entry has been applied.
  caf::reacts_to<applied>,
  // A lease needs the messages of its next batch.
  caf::reacts_to<read_batch>,
  // Load the next slice of the dedup window.
  caf::reacts_to<load_dedup_window>,
  // Time to check whether it is idle.
  caf::reacts_to<wake>,
  // The node is over its budget of loaded actors.
  caf::reacts_to<evict>,
  // The tenant group has agreed to unload it.
  caf::reacts_to<passivate>>;

partition_actor::behavior_type partition(partition_actor::pointer self,
                                         context_ptr context,
                                         dispatch_table_ptr table);

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::load_dedup_window)
QUEEN_MESSAGE(queen::actors::bind_partition)
