// Runs one kv_state: the key/value rows of one tenant. Judges KV operations on
// planned state (committed rows plus decided entries that are on their way).

#pragma once

#include "actors/protocol/actor_binding.hpp"
#include "actors/protocol/group_context.hpp"
#include "actors/runtime/wake.hpp"

#include <caf/typed_event_based_actor.hpp>

namespace queen::actors {

struct start_watch {
  std::shared_ptr<const domain::watch_keys> request;
  domain::reply_to client;
  domain::time_us now = 0; // when it was sequenced
  row_pin pin = {};        // until a missing change index is proposed
  actor_pin receiver_pin = {};
};
/// To itself: the watch has waited long enough, or there is more to look at.
struct watch_timeout {
  uint64_t ticket = 0;
};
struct resume_watches {};

using kv_actor = caf::typed_actor<
  // KV operations to judge.
  caf::reacts_to<prepare>,
  // A call that was reserved for has been decided.
  caf::reacts_to<decided>,
  // Its entry has applied.
  caf::reacts_to<applied>,
  // A client waits for changes.
  caf::reacts_to<start_watch>, caf::reacts_to<watch_timeout>,
  caf::reacts_to<resume_watches>,
  // Time to look whether it has been idle.
  caf::reacts_to<wake>,
  // The tenant group agrees that nobody needs it now.
  caf::reacts_to<passivate>>;

kv_actor::behavior_type kv(kv_actor::pointer self, context_ptr context,
                           domain::uuid tenant, binding_ptr binding);

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::start_watch)
QUEEN_MESSAGE(queen::actors::watch_timeout)
QUEEN_MESSAGE(queen::actors::resume_watches)
