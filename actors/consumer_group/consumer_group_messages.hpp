// The messages that a consumer group exchanges with the tenant group, with
// leases, and with label groups.

#pragma once

#include "actors/consumer_group/consumer_group_state.hpp"
#include "actors/consumer_group/subscriptions.hpp"
#include "actors/partition/partition_messages.hpp"
#include "actors/protocol/pinned.hpp"
#include "actors/protocol/released_partition.hpp"
#include "actors/protocol/vote_messages.hpp"

namespace queen::actors {

/// A lease's reply to a claim. After a grant or skip the lease is reserved
/// until the entry with `effects` is applied, or `decided` aborts it.
struct claim_reply {
  ticket_id ticket = 0;
  domain::partition_id partition = 0;
  sequence_number sequence = 0;
  claim_outcome outcome = {};
  participant_actor lease = {}; // set if it is reserved
  std::vector<domain::effect> effects = {};
  domain::popped_partition popped = {};
  sync_hold_ptr hold = nullptr; // of a granted claim

  template <class Outcome>
  bool is() const {
    return std::holds_alternative<Outcome>(outcome);
  }
};

using claimant_actor = caf::typed_actor<caf::reacts_to<claim_reply>>;

inline constexpr ticket_id probe_ticket = 0;
/// Marks a reply that belongs to no claim; see `claims::lease_busy`.
inline constexpr ticket_id freed_ticket = ~ticket_id{0};

struct claim {
  sequence_number sequence = 0;
  ticket_id ticket = 0;
  claimant_actor claimant;
  pinned<reader_actor> partition; // empty: the lease reads the store
  domain::uuid lease_id;          // nil: autoAck
  std::optional<domain::group_record> subscription; // none: queue mode
  uint32_t batch = 0;
  uint64_t bytes = UINT64_MAX; // of the payloads; one message may be larger
  std::optional<uint32_t> lease_seconds;
  bool auto_ack = false;
  std::string worker; // see domain::pop
  domain::queue_options options;
  domain::time_us now = 0;
  sync_hold_ptr hold;        // of the messages that it is for, or null
  bool joins_others = false; // the pop has messages of other partitions
  /// What the claims of its round have read so far; null if it is alone. None
  /// starts to read once that reaches `bytes`.
  std::shared_ptr<std::atomic<uint64_t>> round_bytes = nullptr;
  row_pins pins = {}; // the lease holds them while it is busy
  actor_pin receiver_pin = {};

  /// A probe claims nothing. Once no extension is in flight, its reply is
  /// `not_before` the end of the lease, if there is a live one.
  bool is_probe() const { return ticket == probe_ticket; }
  claim_reply reply(domain::partition_id from, claim_outcome outcome) const {
    return {ticket, from, sequence, std::move(outcome)};
  }
};

struct claim_target {
  domain::partition_id partition = 0;
  bool is_last_batch = false; // as far as the consumer group knows
};

/// Consumer group to tenant group: pass this claim to the lease of each target.
/// The tenant group fills in sequence, partition actor, options and now.
struct route_claim {
  uint64_t epoch = 0; // see submit
  domain::queue_id queue = 0;
  boost::container::small_vector<claim_target, 1> targets;
  std::string group;
  claim request;
  /// Its entry would store a subscription that the group has adopted.
  bool subscribes = false;
};

/// To the tenant group: log this subscription, in order with retention.
struct propose_subscription {
  uint64_t epoch = 0;
  domain::put_group effect;
  /// Set for a new group. It is notified under `own_sequence_base`, without an
  /// entry if there are too many groups, or `must_be_first` is violated.
  applied_listener creator = {};
  /// If set, it was adopted from this queue's labels, and ends with the queue.
  domain::queue_id adopted_for = 0;
  /// It names no start in a job queue, so no other group may be joining it.
  bool must_be_first = false;
};

// -- label groups -------------------------------------------------------------

/// The outcome of a pop by labels in one queue. If it was served, its client
/// has the reply; otherwise it may try another queue.
struct pop_finished {
  domain::uuid request_id;
  bool served = false;
};

using label_listener =
  caf::typed_actor<caf::reacts_to<queue_status>, caf::reacts_to<pop_finished>>;

/// Requests the queue's status. It is sent at once, and, if the queue is empty,
/// again when it becomes ready.
struct watch_queue {
  label_listener listener;
  actor_pin receiver_pin = {};
};

// -- pops ---------------------------------------------------------------------

/// A pop that this consumer group is to serve.
struct serve_pop {
  std::shared_ptr<const domain::pop> command;
  domain::reply_to client;
  domain::time_us deadline = 0; // leader's clock
  /// Set for a pop by labels, which does not wait here; the label group
  /// receives its outcome.
  label_listener label_group = {};
  /// For a pop that follows steps: the partitions that they released, and the
  /// hold that lets its lease share their sync.
  std::vector<released_partition> released = {};
  sync_hold_ptr hold = nullptr;
  bool queue_is_unordered = false;
  actor_pin receiver_pin = {};
};

/// The client has disconnected. Claims that are not proposed yet are rolled
/// back. If the pop has been served and `done` is set (on a standalone node),
/// its lease is released as well; otherwise the node that receives the reply
/// releases it.
struct cancel_pop {
  domain::uuid request_id;
  domain::reply_to done = {};
  actor_pin receiver_pin = {};
};

/// The queue of this name has been planned or created under this id.
struct queue_created {
  domain::queue_id id = 0;
  labels queue_labels;
  domain::queue_options options;
  actor_pin receiver_pin = {};
};

/// The entry at `index` has rewritten the subscription, or removed it if there
/// is none.
struct subscription_changed {
  std::optional<domain::group_record> subscription;
  uint64_t index = 0;
  actor_pin receiver_pin = {};
};

/// The queue's options have changed, so delayed messages may be deliverable
/// now.
struct queue_configured {
  domain::queue_options options;
  actor_pin receiver_pin = {};
};

/// An entry that replaces this policy is about to be proposed.
struct flow_changing {
  std::optional<domain::flow_policy> current;
  actor_pin receiver_pin = {};
};

/// Requests a flow_reply.
struct report_flow {
  domain::describe_flow request;
  domain::reply_to client;
  actor_pin receiver_pin = {};
};

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::claim_reply)
QUEEN_MESSAGE(queen::actors::claim)
QUEEN_MESSAGE(queen::actors::route_claim)
QUEEN_MESSAGE(queen::actors::propose_subscription)
QUEEN_MESSAGE(queen::actors::queue_status)
QUEEN_MESSAGE(queen::actors::pop_finished)
QUEEN_MESSAGE(queen::actors::watch_queue)
QUEEN_MESSAGE(queen::actors::serve_pop)
QUEEN_MESSAGE(queen::actors::cancel_pop)
QUEEN_MESSAGE(queen::actors::queue_created)
QUEEN_MESSAGE(queen::actors::subscription_changed)
QUEEN_MESSAGE(queen::actors::queue_configured)
QUEEN_MESSAGE(queen::actors::flow_changing)
QUEEN_MESSAGE(queen::actors::report_flow)
