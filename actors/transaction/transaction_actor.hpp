// The coordinator of a transaction: collects the votes, proposes one log entry
// if all are yes, and replies when that entry has applied. The tenant group
// sends it the plan and sends the prepares to the participants.
//
// The steps of one request form a series. One coordinator decides them in order
// and holds back the disk sync until the last one is proposed.

#pragma once

#include "actors/protocol/group_context.hpp"
#include "actors/protocol/released_partition.hpp"
#include "actors/runtime/direct_dispatch.hpp"
#include "actors/runtime/wake.hpp"
#include "actors/transaction/recent_transactions.hpp"
#include "actors/transaction/transaction_state.hpp"

#include <caf/typed_event_based_actor.hpp>

#include <functional>
#include <mutex>

namespace queen::actors {

struct transaction_plan {
  sequence_number sequence = 0;
  voted_command command;
  std::vector<participant_plan> participants;
  /// Parallel to `participants`; null where the planner has rejected the items.
  boost::container::small_vector<participant_actor, 4> actors;
  std::vector<domain::effect> preamble;
  domain::time_us now = 0;
  domain::reply_to client;
  /// More transactions may follow, until `end_series`.
  bool in_series = false;
  /// The partitions that it both acks and pushes to, if a pop follows.
  std::vector<domain::partition_id> refilled;
  /// Held until the reply.
  row_pins pins;
  /// If set, adds the effects that store the reply of a seek.
  std::function<void(std::vector<domain::effect>&, domain::reply)>
    record_reply = {};
};

struct begin_transaction {
  std::shared_ptr<transaction_plan> plan;
};

/// Every transaction of the series is proposed or aborted.
struct series_decided {
  uint64_t epoch = 0;
  domain::uuid id;
  std::vector<released_partition> released = {};
  sync_hold_ptr hold = nullptr;
};
using series_listener = caf::typed_actor<caf::reacts_to<series_decided>>;

struct end_series {
  domain::uuid id;
  series_listener listener = {}; // null: nothing follows the series
};

/// The next step of the series waits for a key of the tenant group.
struct pause_series {};

using transaction_actor =
  caf::typed_actor<caf::reacts_to<begin_transaction>,
                   caf::reacts_to<end_series>, caf::reacts_to<pause_series>,
                   caf::reacts_to<vote>,
                   // An entry or a read barrier has applied; the participants
                   // know already.
                   caf::reacts_to<applied>,
                   // To itself: check whether a series is stalled.
                   caf::reacts_to<wake>,
                   // To itself: the pool is full.
                   caf::reacts_to<passivate>>;

/// Idle coordinators. They are reused because every actor's exit wakes CAF's
/// clock thread, which costs more than the transaction. They exit with the
/// pool. Thread-safe.
class transaction_pool {
public:
  /// Returns null if the pool is empty.
  transaction_actor take();
  /// Returns false if the pool is full.
  bool put(transaction_actor idle);

private:
  std::mutex mutex_;
  std::vector<transaction_actor> idle_;
};

transaction_actor::behavior_type
transaction_behavior(transaction_actor::pointer self, context_ptr context,
                     std::weak_ptr<transaction_pool> pool,
                     std::shared_ptr<recent_transactions> recent,
                     dispatch_table_ptr table);

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::begin_transaction)
QUEEN_MESSAGE(queen::actors::end_series)
QUEEN_MESSAGE(queen::actors::pause_series)
QUEEN_MESSAGE(queen::actors::series_decided)
