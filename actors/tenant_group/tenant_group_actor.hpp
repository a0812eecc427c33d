// Entry point for a Raft group's commands. Followers forward commands to the
// leader, which sequences them here. All participants therefore receive
// prepares in the same order, which rules out deadlock.
//
// The tenant group owns the queue table and the registry of loaded actors, and
// never blocks on a write. If a loaded actor fails, all planned state is
// dropped and reloaded from committed state.

#pragma once

#include "actors/consumer_group/consumer_group_actor.hpp"
#include "actors/consumer_group/label_group_actor.hpp"
#include "actors/janitor/janitor_actor.hpp"
#include "actors/partition/partition_actor.hpp"
#include "actors/protocol/leadership.hpp"
#include "actors/replication/peer/peer_messages.hpp"
#include "actors/tenant_group/lock_key.hpp"
#include "actors/transaction/transaction_actor.hpp"

#include <functional>

namespace queen::actors {

/// A forwarded request, its reply or its cancellation, from another node.
struct peer_message_arrived {
  raft::node_id from = 0;
  std::variant<forwarded_request, forwarded_response, forwarded_cancel> message;
};
/// A new connection to that node is open.
struct peer_connected {
  raft::node_id with = 0;
};
/// To itself: requests are waiting to be sent.
struct resend_requests {
  bool later = false; // they were just returned undecided, so pause first
};

/// One of the connections to that node has closed.
struct peer_lost {
  raft::node_id with = 0;
};

/// To itself: the work that held this key has finished.
struct keyed_request_finished {
  uint64_t epoch = 0;
  lock_key key;
};

/// To itself: commit the fences of an attempt, and then send its reply.
struct store_fences {
  uint64_t epoch = 0;
  std::vector<domain::effect> fences;
  domain::reply_to client;
  domain::reply reply;
};

/// To itself: a transaction that pushed to planned queues has its reply.
struct queue_creator_finished {
  uint64_t epoch = 0;
  std::vector<domain::queue_id> queues;
};

/// To itself: continue work that is too long for one activation.
struct resume {
  uint64_t epoch = 0;
};

/// To itself: one part of a command on very many partitions has finished.
struct part_finished {
  uint64_t epoch = 0;
  uint64_t number = 0; // identifies the command
  domain::reply reply;
};

/// To itself, under a manual clock: the pop's timeout has passed in real time.
struct pop_timed_out {
  uint64_t epoch = 0;
  std::shared_ptr<const domain::pop> pop;
};

/// The client disconnected or never received the response: release any lease
/// that the pop holds or is about to get. May arrive at any time, and twice.
/// `done` gets an arbitrary reply once the request holds nothing.
struct cancel_request {
  std::shared_ptr<const domain::command> command;
  domain::reply_to done = {};
};

/// See registry_query.hpp.
struct registry_query;

/// To itself: check for idle actors.
struct sweep {};
/// The node is shutting down.
struct stop_group {};

using tenant_group_actor = caf::typed_actor<
  // Commands, in execution order.
  caf::reacts_to<submit>,
  // Continuations of long or serialized commands.
  caf::reacts_to<resume>, caf::reacts_to<part_finished>,
  caf::reacts_to<keyed_request_finished>, caf::reacts_to<series_decided>,
  caf::reacts_to<queue_creator_finished>, caf::reacts_to<store_fences>,
  // A loaded actor has been idle.
  caf::reacts_to<offer_passivation>,
  // Entries that must be ordered with commands.
  caf::reacts_to<propose_cleanup>, caf::reacts_to<propose_subscription>,
  // A consumer group's claim, to be routed to the lease actor.
  caf::reacts_to<route_claim>,
  // Requests of label groups.
  caf::reacts_to<route_to_queue>, caf::reacts_to<list_labelled>,
  // The tenant group's own entries have applied.
  caf::reacts_to<applied>,
  // Leadership changes.
  caf::reacts_to<leading>, caf::reacts_to<following>,
  // Forwarding between nodes.
  caf::reacts_to<peer_message_arrived>, caf::reacts_to<peer_connected>,
  caf::reacts_to<peer_lost>, caf::reacts_to<resend_requests>,
  // Cancellation.
  caf::reacts_to<cancel_request>, caf::reacts_to<pop_timed_out>,
  // Admin queries.
  caf::reacts_to<registry_query>, caf::reacts_to<sweep>,
  // Stops this actor and all loaded actors.
  caf::reacts_to<stop_group>>;

tenant_group_actor::behavior_type
tenant_group(tenant_group_actor::pointer self, context_ptr base,
             domain::time_us event_retention_us);

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::peer_message_arrived)
QUEEN_MESSAGE(queen::actors::peer_connected)
QUEEN_MESSAGE(queen::actors::peer_lost)
QUEEN_MESSAGE(queen::actors::resend_requests)
QUEEN_MESSAGE(queen::actors::resume)
QUEEN_MESSAGE(queen::actors::keyed_request_finished)
QUEEN_MESSAGE(queen::actors::queue_creator_finished)
QUEEN_MESSAGE(queen::actors::store_fences)
QUEEN_MESSAGE(queen::actors::part_finished)
QUEEN_MESSAGE(queen::actors::pop_timed_out)
QUEEN_MESSAGE(queen::actors::cancel_request)
QUEEN_MESSAGE(queen::actors::sweep)
QUEEN_MESSAGE(queen::actors::stop_group)
