// What a consumer group, which reads one queue, says to the tenant group, to
// leases about claims, and to whoever reads several queues by their labels.

#pragma once

#include "actors/consumer_group/consumer_group_state.hpp"
#include "actors/consumer_group/subscriptions.hpp"
#include "actors/group/vote_messages.hpp"
#include "actors/partition/partition_messages.hpp"

namespace queen::actors {

/// A lease's answer to a claim. A granted one is reserved until the entry that
/// carries `effects` has applied, or `decided` says no.
struct claim_answer {
  ticket_id ticket = 0;
  domain::partition_id partition = 0;
  call_id call = 0;
  participant_actor lease;
  claim_outcome outcome;
  std::vector<domain::effect> effects;
  domain::popped_partition popped; // messages of the batch, with their owners
  write_pause_ptr pause;           // the claim's
  std::optional<error> failure = std::nullopt; // the batch could not be read
};

using claimant_actor = caf::typed_actor<caf::reacts_to<claim_answer>>;

struct claim {
  call_id call = 0;
  ticket_id ticket = 0;
  claimant_actor claimant;
  reader_actor partition; // the partition's own actor, to read the batch from
  domain::uuid lease_id;  // nil: autoAck
  std::optional<domain::group_record> subscription; // none: queue mode
  uint32_t batch = 0;
  uint64_t bytes = UINT64_MAX; // of the payloads; one message may be larger
  std::optional<uint32_t> lease_seconds;
  bool auto_ack = false;
  std::string worker; // who asks: see domain::pop
  domain::queue_options options;
  domain::time_us now = 0;
  write_pause_ptr pause;     // of the messages that it is for, or null
  bool joins_others = false; // the pop has messages of other partitions
};

/// Consumer group to tenant group: pass this claim to the lease of that
/// partition. The tenant group fills call, partition actor, options and now.
struct route_claim {
  uint64_t epoch = 0; // see submit
  domain::queue_id queue = 0;
  domain::partition_id partition = 0;
  std::string group;
  claim what;
};

// -- queues that are read by their labels -------------------------------------

/// What became of a pop by labels in one queue: with a batch its client has
/// been answered, without one it may try another queue.
struct pop_over {
  domain::uuid request_id;
  bool served = false;
};

using label_listener =
  caf::typed_actor<caf::reacts_to<queue_news>, caf::reacts_to<pop_over>>;

/// Asks for news of the queue: one at once, and when that is `nothing` one
/// more.
struct watch_queue {
  label_listener who;
};

// -- pops ---------------------------------------------------------------------

/// A pop that this consumer group is to serve.
struct serve_pop {
  std::shared_ptr<const domain::pop> what;
  domain::reply_to client;
  domain::time_us deadline = 0; // leader's clock
  /// The pop is by labels: it does not wait here, and `by_labels` hears of its
  /// end. Null for an ordinary pop.
  label_listener by_labels = {};
};

/// The client has gone. What is not in the log yet is taken back; the batch of
/// a pop that was answered goes back as well when somebody wants to know that
/// it has (a node alone), else whoever gets the answer sees to it.
struct cancel_pop {
  domain::uuid request_id;
  domain::reply_to done = {};
};

/// The queue of this name has been planned or created under this id.
struct queue_is {
  domain::queue_id id = 0;
  labels its;
};

/// The group's subscription was written anew or, when there is none, removed by
/// the entry of this index.
struct subscription_is {
  std::optional<domain::group_record> now;
  uint64_t index = 0;
};

/// The queue has other options: what was held back may be free now.
struct queue_configured {};

} // namespace queen::actors

CAF_ALLOW_UNSAFE_MESSAGE_TYPE(queen::actors::claim_answer)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(queen::actors::claim)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(queen::actors::route_claim)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(queen::actors::queue_news)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(queen::actors::pop_over)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(queen::actors::watch_queue)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(queen::actors::serve_pop)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(queen::actors::cancel_pop)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(queen::actors::queue_is)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(queen::actors::subscription_is)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(queen::actors::queue_configured)
