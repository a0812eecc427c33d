// The actor for one consumer group on one queue, driven by a
// consumer_group_state. It receives pops from the tenant group, sends claims to
// leases through it, proposes the granted claims as one entry, and replies when
// that entry is applied. It scans partition and cursor rows when it loads.

#pragma once

#include "actors/consumer_group/consumer_group_messages.hpp"
#include "actors/protocol/actor_binding.hpp"
#include "actors/protocol/leadership.hpp"
#include "actors/runtime/wake.hpp"

#include <caf/typed_event_based_actor.hpp>

namespace queen::actors {

struct continue_scan {
  bool for_flow = false; // see scan_for_flow
};

/// The tenant group's interface for a consumer group.
using claim_router =
  caf::typed_actor<caf::reacts_to<submit>, caf::reacts_to<route_claim>,
                   caf::reacts_to<propose_subscription>>;

using consumer_group_actor = caf::typed_actor<
  // A pop to serve now or to park.
  caf::reacts_to<serve_pop>,
  // A label group wants to know when this queue has messages.
  caf::reacts_to<watch_queue>,
  // The client of a pop has disconnected.
  caf::reacts_to<cancel_pop>,
  // The queue has been created.
  caf::reacts_to<queue_created>,
  // The queue's options have changed.
  caf::reacts_to<queue_configured>,
  // A command has changed the subscription.
  caf::reacts_to<subscription_changed>,
  // Commands on the flow policy.
  caf::reacts_to<flow_changing>, caf::reacts_to<report_flow>,
  // A lease has granted or declined a claim.
  caf::reacts_to<claim_reply>,
  // Its own entries, or entries that affect the queue, have been applied.
  caf::reacts_to<applied>,
  // An append to the queue has been proposed while pops are waiting.
  caf::reacts_to<planned_append>,
  // A parked pop's deadline, a lease's end or a delay's end is due.
  caf::reacts_to<wake>,
  // The next part of a scan over the queue's partitions.
  caf::reacts_to<continue_scan>,
  // The tenant group has agreed to unload it.
  caf::reacts_to<passivate>>;

struct consumer_group_identity {
  domain::uuid tenant;
  std::string queue, group;
  domain::queue_id queue_id = 0; // 0: no such queue yet
  labels queue_labels;
  binding_ptr binding;
  domain::queue_options options;
  domain::queue_id deleted_queue_id = 0; // whose rows may still be stored
};

consumer_group_actor::behavior_type
consumer_group(consumer_group_actor::pointer self, context_ptr context,
               claim_router tenant_group, consumer_group_identity identity);

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::continue_scan)
