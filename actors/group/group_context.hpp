// What every actor of one raft group is given when it is spawned on the
// leader: one term of leadership has one context, so that nothing planned can
// outlive the leadership under which it was planned.

#pragma once

#include "actors/group/environment.hpp"
#include "actors/group/format_agreement.hpp"
#include "actors/group/group_status.hpp"
#include "actors/group/lanes.hpp"
#include "actors/group/slew.hpp"
#include "actors/group/vote_messages.hpp"
#include "actors/group/wake.hpp"
#include "persistence/store.hpp"
#include "raft/types.hpp"

#include <caf/send.hpp>

#include <atomic>
#include <chrono>
#include <map>
#include <mutex>
#include <set>

namespace queen::actors {

/// Ceilings that votes judge by; from the settings.
struct group_limits {
  uint64_t max_entry_bytes = 100663296;
  uint32_t kv_max_value_bytes = 65536;
  int64_t timers_max_horizon_us = 90ll * 86400 * 1000000;
  uint32_t timers_max_payload_bytes = 1 << 20;
  int64_t idle_unload_us = 600ll * 1000000;
  // By so much the clocks of two leaders may differ.
  int64_t clock_skew_us = 500000;
  // Calls wait so long for a leader before they are refused.
  int64_t leader_wait_us = 2000000;
  int64_t retention_interval_us = 1000000;
  // Of a partition's dedup window, read at once; about a millisecond.
  uint32_t look_back_rows = 1024;
  // What one entry holds of a call about all partitions of a queue: some
  // hundred kilobytes.
  uint32_t partitions_a_part = 4096;
  // An answer that could be larger ends with the message that passes this.
  uint64_t answer_bytes_max = 32 << 20;
  int64_t trace_retention_us = 7ll * 86400 * 1000000;
  // Of calls with an Idempotency-Key; what is shorter than all answers are kept
  // changes nothing.
  int64_t answer_window_us = 600ll * 1000000;
  // Of queues that are made from now on.
  uint32_t retry_delay_ms = 0;
};

/// On its way through the log, behind all that the partition holds.
struct planned_append {
  domain::partition_id partition = 0;
  domain::offset_t end = 0;
  domain::time_us at = 0;
  write_pause_ptr pause;
};
using planned_listener = caf::typed_actor<caf::reacts_to<planned_append>>;

/// Consumer groups by the queue they read, for the applier: whoever is here
/// hears of every append to its queue. Registered before it reads the store,
/// so that nothing falls between the two.
class consumer_directory {
public:
  /// False: the leadership is over, and with it whatever `who` reads for.
  bool add(domain::queue_id queue, const applied_listener& who);
  void remove(domain::queue_id queue, const applied_listener& who);
  std::vector<applied_listener> of(domain::queue_id queue) const;
  /// The leadership is over: nobody listens any more. Those who did.
  std::vector<applied_listener> close();

  /// Whether `who` has pops that wait for whatever comes next.
  void waits(domain::queue_id queue, const planned_listener& who, bool does);
  std::vector<planned_listener> waiting(domain::queue_id queue) const;

private:
  mutable std::mutex mutex_;
  std::map<domain::queue_id, std::vector<applied_listener>> by_queue_;
  std::map<domain::queue_id, std::vector<planned_listener>> waiting_;
  std::atomic<size_t> queues_awaited_{0}; // most pushes find none
  bool closed_ = false;
};

/// One call from a client (or from inside), as it reaches the tenant group.
struct request {
  std::shared_ptr<const domain::command> what;
  domain::reply_to client;
  /// It was sent before, and may have been carried out.
  bool again = false;
};

/// Requests that one turn of the edge's loop read, in order.
struct submit {
  std::vector<request> requests;
  /// Of the leadership whose actor asks: past its end this means nothing, like
  /// all that its actors sent. 0: clients ask.
  uint64_t epoch = 0;
};

/// An idle participant offers to go; `served` is how many messages of the
/// tenant group it has seen. The tenant group lets it go when it sent no more.
struct offer_passivation {
  uint64_t epoch = 0;
  std::string key;
  uint64_t served = 0;
};

using group_door =
  caf::typed_actor<caf::reacts_to<submit>, caf::reacts_to<offer_passivation>>;

class peer_links;
struct tail_budget;

struct group_context {
  uint32_t group = 0;
  environment* env = nullptr;
  // Shared: an actor that was told to end may still read it.
  std::shared_ptr<persistence::store> store;
  group_limits limits;
  std::shared_ptr<tail_budget> tails; // of the whole node
  proposer_actor raft;
  std::shared_ptr<group_status> status;
  raft::node_id self = 1;
  std::shared_ptr<peer_links> links; // null: a node alone
  std::shared_ptr<format_agreement> formats;
  lane_plan lanes;
  // -- of one leadership ------------------------------------------------------
  uint64_t epoch = 0;
  std::shared_ptr<consumer_directory> consumers;

  /// Whether another node may have taken over without this one knowing.
  bool clustered() const { return links != nullptr; }

  domain::time_us now() const { return status->clock.now(*env); }
  /// For `padded`, which every duration that must not end early goes through.
  int64_t clock_lag_us() const { return status->clock.lag_us(); }

  /// At which the group writes. What no call asks for begins with its level.
  format_level level() const {
    return status->level.load(std::memory_order_relaxed);
  }
  /// Errors: cluster_version, when a member could not read what the call
  /// writes; timeout, while that is not known. If all can, its entry raises the
  /// group's level.
  result<void> readable(const domain::command& what) const;
  /// Whether every member can read what is written at this level.
  bool can_write(format_level level) const;
};
using context_ptr = std::shared_ptr<group_context>;

/// Sends `wake` to the actor when the group's clock says `at`. One that asks
/// again while it waits may hear of the earlier time, too. While the clock is
/// being slowed down, the message may come before `at`.
template <class Self>
void wake_at(Self* self, const group_context& context, domain::time_us at) {
  auto wait = std::max<domain::time_us>(at - context.now(), 0);
  auto by_hand = context.env->moved();
  if (!by_hand)
    return self->delayed_send(self, std::chrono::microseconds(wait), wake{at});
  auto ring = [who = caf::actor_cast<caf::weak_actor_ptr>(self->ctrl()), at] {
    if (auto there = who.lock())
      caf::anon_send(caf::actor_cast<caf::actor>(there), wake{at});
  };
  by_hand->at(by_hand->now_us() + wait, self->id(), std::move(ring));
}

} // namespace queen::actors

CAF_ALLOW_UNSAFE_MESSAGE_TYPE(queen::actors::planned_append)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(queen::actors::submit)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(queen::actors::offer_passivation)
