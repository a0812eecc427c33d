// The messages of the transaction protocol: prepare, vote, decide, propose,
// applied. Messages are immutable once sent; payloads are shared slices.

#pragma once

#include "actors/domain/applied_entry.hpp"
#include "actors/domain/participants.hpp"
#include "actors/domain/vote.hpp"
#include "actors/protocol/actor_pin.hpp"
#include "actors/protocol/row_pin.hpp"
#include "actors/runtime/local_message.hpp"

#include <caf/replies_to.hpp>
#include <caf/typed_actor.hpp>

#include <span>

namespace queen::actors {

using vote_collector = caf::typed_actor<caf::reacts_to<vote>>;

/// Asks a participant to vote on its part of a command. `items` are positions
/// in the transaction's operations of the participant's kind.
struct prepare {
  sequence_number sequence = 0;
  uint32_t slot = 0;
  voted_command command;
  item_list items;
  domain::queue_options options; // of the participant's queue
  domain::time_us now = 0;       // the leader's clock
  vote_collector collector;
  bool queue_full = false;  // a partition may accept only duplicates
  bool pop_follows = false; // the same request may lease the pushed messages
  bool in_series = false;   // a step or a pop of the same request may follow
  actor_pin receiver_pin = {};

  /// Precondition: the command is a transaction.
  const domain::transaction& transaction() const {
    return *std::get<transaction_ptr>(command);
  }
};

class sync_hold;
using sync_hold_ptr = std::shared_ptr<const sync_hold>;

/// The outcome of the vote. An abort releases the participant's reservations. A
/// commit is sent only to participants that fold it into planned state; the
/// others keep their reservations until the entry has applied
/// (docs/design/transactions.md).
struct decided {
  sequence_number sequence = 0;
  bool committed = false;
  // Set if the participant's vote has asked for them.
  std::shared_ptr<const domain::log_entry> entry = nullptr;
  sync_hold_ptr hold = nullptr;
  uint32_t first_effect = 0, effect_count = 0; // as in the receiver's vote

  /// A participant reads only these, because an entry can have as many
  /// participants as effects. Precondition: `entry` is set.
  std::span<const domain::effect> own_effects() const {
    return {entry->effects.data() + first_effect, effect_count};
  }
};

struct applied_item {
  sequence_number sequence = 0;
  std::shared_ptr<const applied_entry> entry; // null for a read barrier
};

/// Applied entries that concern the receiver, in log order.
struct applied {
  boost::container::small_vector<applied_item, 1> items;
};

using participant_actor =
  caf::typed_actor<caf::reacts_to<prepare>, caf::reacts_to<decided>,
                   caf::reacts_to<applied>>;

using applied_listener = caf::typed_actor<caf::reacts_to<applied>>;

/// The actors to notify when an entry has applied: the participants first, then
/// the listener that replies to the client.
struct in_flight {
  struct participant {
    sequence_number sequence = 0;
    participant_actor actor;
  };
  boost::container::small_vector<participant, 4> participants;
  sequence_number sequence = 0;
  applied_listener listener;
  row_pin pin;
};

/// Appends `entry` to the log.
struct propose {
  /// The proposal is dropped unless this is the current epoch.
  uint64_t epoch = 0;
  std::shared_ptr<domain::log_entry> entry;
  std::shared_ptr<const in_flight> waiting;
  /// A sync_hold exists, so the sync may wait for a following entry.
  bool sync_held = false;
};

/// Notifies the listener when all earlier proposals have applied and leadership
/// is confirmed. Dropped unless `epoch` is current.
struct read_barrier {
  uint64_t epoch = 0;
  std::shared_ptr<const in_flight> waiting;
  bool sync_held = false; // as in `propose`
};

/// Ends `epoch`, if it is current. The tenant group receives `leading` for the
/// next one when all earlier proposals have applied.
struct restart_epoch {
  uint64_t epoch = 0;
};

/// Sent when a sync_hold is destroyed.
struct release_sync {};

/// An operator's request to change the Raft group's members.
struct membership_request {
  std::shared_ptr<const domain::change_members> command;
  domain::reply_to client;
};

using proposer_actor =
  caf::typed_actor<caf::reacts_to<propose>, caf::reacts_to<read_barrier>,
                   caf::reacts_to<restart_epoch>, caf::reacts_to<release_sync>,
                   caf::reacts_to<membership_request>>;

/// While a sync_hold exists, Raft may delay its write, because another entry
/// may follow that should share the sync. It travels with the messages that
/// could produce such an entry.
class sync_hold {
public:
  explicit sync_hold(proposer_actor raft) : raft_(std::move(raft)) {}
  ~sync_hold();
  sync_hold(const sync_hold&) = delete;
  sync_hold& operator=(const sync_hold&) = delete;

private:
  proposer_actor raft_;
};

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::vote)
QUEEN_MESSAGE(queen::actors::prepare)
QUEEN_MESSAGE(queen::actors::decided)
QUEEN_MESSAGE(queen::actors::applied)
QUEEN_MESSAGE(queen::actors::propose)
QUEEN_MESSAGE(queen::actors::read_barrier)
QUEEN_MESSAGE(queen::actors::restart_epoch)
QUEEN_MESSAGE(queen::actors::release_sync)
QUEEN_MESSAGE(queen::actors::membership_request)
