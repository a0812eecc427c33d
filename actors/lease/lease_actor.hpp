// The actor for one (partition, consumer group). It takes transactions and
// claims one at a time: after a yes vote or a grant, it stays reserved until
// that is applied or aborted. The decisions are in lease_votes.hpp and
// lease_claims.hpp.

#pragma once

#include "actors/consumer_group/consumer_group_messages.hpp"
#include "actors/protocol/actor_binding.hpp"
#include "actors/protocol/actor_budget.hpp"
#include "actors/protocol/group_context.hpp"
#include "actors/runtime/wake.hpp"

#include <caf/typed_event_based_actor.hpp>

namespace queen::actors {

struct lease_identity {
  domain::queue_id queue_id = 0;
  domain::partition_id partition = 0;
  std::string queue, partition_name, group;
  domain::uuid tenant = {};
};

using bind_lease = bind_actor<lease_identity>;

using lease_actor = caf::typed_actor<
  // The lease to serve from now on. Precedes all other messages.
  caf::reacts_to<bind_lease>,
  // Acks, an extension or a seek to vote on.
  caf::reacts_to<prepare>,
  // The transaction that reserved it has been decided.
  caf::reacts_to<decided>,
  // That transaction's entry has been applied.
  caf::reacts_to<applied>,
  // A consumer group wants the next batch.
  caf::reacts_to<claim>,
  // The partition has read the batch.
  caf::reacts_to<batch_read>,
  // Time to check whether it is idle.
  caf::reacts_to<wake>,
  // The node is over its budget of loaded actors.
  caf::reacts_to<evict>,
  // The tenant group has agreed to unload it.
  caf::reacts_to<passivate>>;

lease_actor::behavior_type lease(lease_actor::pointer self, context_ptr context,
                                 dispatch_table_ptr table);

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::bind_lease)
