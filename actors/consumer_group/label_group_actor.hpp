// The actor for a consumer group that pops by labels, driven by a
// label_group_state. Through the tenant group it finds the matching queues and
// sends each pop to one queue's consumer group at a time. It also stores the
// subscription.

#pragma once

#include "actors/consumer_group/consumer_group_messages.hpp"
#include "actors/protocol/actor_binding.hpp"
#include "actors/protocol/group_context.hpp"
#include "actors/runtime/wake.hpp"

#include <caf/typed_event_based_actor.hpp>

namespace queen::actors {

/// Asks the tenant group to forward a message to that queue's consumer group.
struct route_to_queue {
  uint64_t epoch = 0; // see submit
  domain::queue_id queue = 0;
  std::string group;
  std::variant<serve_pop, cancel_pop, watch_queue> message;
  label_listener label_group;
};

struct queue_labelled {
  domain::queue_id queue = 0;
  bool matches = false;
  actor_pin receiver_pin = {};
};

/// Asks the tenant group for the matching queues whose names sort after
/// `after`.
struct list_labelled {
  uint64_t epoch = 0;
  domain::uuid tenant;
  labels selector;
  std::string group; // the requesting consumer group
  std::optional<std::string> after;
};

/// The reply to `list_labelled`.
struct queues_listed {
  labelled_queues page;
  actor_pin receiver_pin = {};
};

/// The tenant group's interface for a label group.
using label_router =
  caf::typed_actor<caf::reacts_to<submit>, caf::reacts_to<route_to_queue>,
                   caf::reacts_to<list_labelled>,
                   caf::reacts_to<propose_subscription>>;

using label_group_actor = caf::typed_actor<
  // A pop to serve from any of the queues.
  caf::reacts_to<serve_pop>,
  // Its client has disconnected.
  caf::reacts_to<cancel_pop>,
  // A queue has become ready or empty.
  caf::reacts_to<queue_status>,
  // The outcome of a pop in one queue.
  caf::reacts_to<pop_finished>,
  // A queue has started or stopped matching the labels.
  caf::reacts_to<queue_labelled>, caf::reacts_to<queues_listed>,
  // The subscription was stored, or changed by a command.
  caf::reacts_to<applied>, caf::reacts_to<subscription_changed>,
  // A pop's deadline or the idle timeout is due.
  caf::reacts_to<wake>,
  // The tenant group has agreed to unload it.
  caf::reacts_to<passivate>>;

struct label_group_identity {
  domain::uuid tenant;
  labels selector;
  std::string group;
  binding_ptr binding;
};

label_group_actor::behavior_type label_group(label_group_actor::pointer self,
                                             context_ptr context,
                                             label_router tenant_group,
                                             label_group_identity identity);

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::route_to_queue)
QUEEN_MESSAGE(queen::actors::queue_labelled)
QUEEN_MESSAGE(queen::actors::queues_listed)
QUEEN_MESSAGE(queen::actors::list_labelled)
