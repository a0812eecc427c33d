// The context that the actors of a Raft group receive when they are spawned.
// Each leadership has its own context, so planned state cannot outlive the
// leadership under which it was planned.

#pragma once

#include "actors/protocol/actor_budget.hpp"
#include "actors/protocol/append_watches.hpp"
#include "actors/protocol/format_agreement.hpp"
#include "actors/protocol/group_status.hpp"
#include "actors/protocol/vote_messages.hpp"
#include "actors/runtime/environment.hpp"
#include "actors/runtime/lanes.hpp"
#include "actors/runtime/slew.hpp"
#include "actors/runtime/wake.hpp"
#include "persistence/store/store.hpp"
#include "raft/types.hpp"

#include <caf/send.hpp>

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <mutex>
#include <set>

namespace queen::actors {

/// How much work one activation or entry takes on; each is about a millisecond.
/// No result depends on these, and the simulator varies them.
struct slice_limits {
  uint32_t participants = 128; // of a transaction that is being planned
  uint32_t steps = 32;
  uint32_t timer_fires = 256; // in flight
  uint32_t watch_rows = 1024;
  uint32_t indexed_keys = 1024; // at least 2
  uint32_t dead_letter_rows = 1024;
  uint32_t trimmed_partitions = 128;
  uint32_t expired_rows = 1024;
};

/// Limits that participants enforce, taken from the settings.
struct group_limits {
  uint64_t max_entry_bytes = 100663296;
  uint32_t kv_max_value_bytes = 65536;
  int64_t timers_max_horizon_us = 90ll * 86400 * 1000000;
  uint32_t timers_max_payload_bytes = 1 << 20;
  int64_t idle_unload_us = 600ll * 1000000;
  // Maximum difference between the clocks of two leaders.
  int64_t clock_skew_us = 500000;
  // How long a request waits for a leader before it is rejected.
  int64_t leader_wait_us = 2000000;
  int64_t retention_interval_us = 1000000;
  bool holds_retention = false;
  bool holds_timers = false;
  uint64_t tally_partitions_min = 1024; // see tally_planner
  // Rows of a partition's dedup window to load per slice; about a millisecond.
  uint32_t dedup_load_rows = 1024;
  // Partitions per log entry when a command covers a whole queue; a few hundred
  // kilobytes.
  uint32_t partitions_per_part = 4096;
  // Deliverable partitions that a consumer group keeps in memory.
  uint32_t candidates_max = 65536;
  // A reply ends with the first message that exceeds this size.
  uint64_t reply_bytes_max = 32 << 20;
  int64_t trace_retention_us = 7ll * 86400 * 1000000;
  // How long the result of a request with an Idempotency-Key is kept. Has no
  // effect below the retention of all results.
  int64_t idempotency_window_us = 600ll * 1000000;
  // Default for new queues below `feature::patient_retries`.
  uint32_t retry_delay_ms = 0;
  // Subscriptions to one queue or label selector.
  uint32_t groups_per_queue_max = 65536;
  // Timers that are due soon and kept in memory.
  uint32_t near_timers_max = 65536;
  slice_limits slices;
};

/// An append that has been proposed but not yet applied.
struct planned_append {
  domain::queue_id queue = 0;
  domain::partition_id partition = 0;
  domain::offset_t end = 0;
  domain::time_us at = 0;
  sync_hold_ptr hold;
  std::string unstored_name = {}; // if the same entry creates the partition
};
using planned_listener = caf::typed_actor<caf::reacts_to<planned_append>>;

using listener_list = boost::container::small_vector<applied_listener, 4>;

/// The loaded consumer groups of each queue, which the applier notifies of
/// every append. A consumer group registers before it reads the store, so it
/// misses no append. Thread-safe.
class consumer_directory {
public:
  /// Of cursor changes, the listener receives only those of `group`. Returns
  /// false if the leadership has ended.
  bool add(domain::queue_id queue, const applied_listener& listener,
           const std::string& group = {});
  void remove(domain::queue_id queue, const applied_listener& listener,
              const std::string& group = {});
  /// The listeners that the entry concerns, each once.
  listener_list affected_by(const applied_entry& entry) const;
  /// Call when the leadership ends. Removes and returns all listeners.
  std::vector<applied_listener> close();

  /// Records whether `listener` has pops that are waiting for new messages.
  void set_waiting(domain::queue_id queue, const planned_listener& listener,
                   bool is_waiting);
  std::vector<planned_listener> waiting(domain::queue_id queue) const;

  /// Waiting fetches, which listen to single partitions.
  append_watches& fetches() { return fetches_; }

private:
  mutable std::mutex mutex_;
  std::map<domain::queue_id,
           std::multimap<std::string, applied_listener, std::less<>>>
    by_queue_;
  std::map<domain::queue_id, std::vector<planned_listener>> waiting_;
  append_watches fetches_;
  std::atomic<size_t> queues_awaited_{0}; // most pushes find none
  bool closed_ = false;
};

/// A command from a client or an internal actor, with its reply address.
struct request {
  std::shared_ptr<const domain::command> command;
  domain::reply_to client;
  /// The request was sent before and may already have been executed.
  bool is_retry = false;
  /// The same for every resend between nodes, and for all numbered attempts of
  /// a client's call. Nil: its reply is not stored.
  domain::uuid resend_id = {};
  /// The number of such an attempt, until the leader has checked it; or 0.
  uint64_t call_attempt = 0;
};

/// The requests read in one event-loop iteration, in order.
struct submit {
  std::vector<request> requests;
  /// The epoch of the sending actor, or 0 for client requests. Requests from an
  /// earlier epoch are dropped.
  uint64_t epoch = 0;
};

/// An actor has become idle. The tenant group unloads it unless it is pinned.
struct offer_passivation {
  uint64_t epoch = 0;
  std::string key;
  bool evicted = false; // it leaves under load, so its actor is worth reusing
};

using tenant_group_handle =
  caf::typed_actor<caf::reacts_to<submit>, caf::reacts_to<offer_passivation>>;

class peer_links;
class tenant_guard;
struct block_loaders;
struct tail_budget;

struct group_context {
  uint32_t group = 0;
  environment* env = nullptr;
  // Shared, because an actor may still read it after being told to exit.
  std::shared_ptr<persistence::store> store;
  group_limits limits;
  // These three are shared by the whole node.
  std::shared_ptr<tail_budget> tails;
  std::shared_ptr<actor_budget> loaded_actors =
    std::make_shared<actor_budget>();
  std::shared_ptr<block_loaders>
    loaders; // null: partitions read every block themselves

  proposer_actor raft;
  std::shared_ptr<group_status> status;
  raft::node_id self = 1;
  std::shared_ptr<peer_links> links; // null on a standalone node
  std::shared_ptr<format_agreement> formats;
  std::shared_ptr<tenant_guard> tenants; // null: every tenant is served
  lane_plan lanes;
  /// These write a line to the node's log, from any thread.
  std::function<void(const std::string&)> notice = [](const std::string&) {};
  std::function<void(const std::string&)> warn = [](const std::string&) {};
  // -- per leadership ---------------------------------------------------------
  uint64_t epoch = 0;
  std::shared_ptr<consumer_directory> consumers;
  domain::time_us leading_since = 0;

  /// Whether another node may have taken over without this one knowing.
  bool clustered() const { return links != nullptr; }

  domain::time_us now() const { return status->clock.now(*env); }
  /// The lag to pass to `padded` for any duration that must not expire early.
  int64_t clock_lag_us() const { return status->clock.lag_us(); }

  /// The format level at which the group currently writes. On a leader that
  /// serves, it is at least `serving_level`.
  format_level level() const {
    return status->level.load(std::memory_order_acquire);
  }
};
using context_ptr = std::shared_ptr<group_context>;

/// Sends `wake` to the actor when the cluster clock reaches `at`. A later call
/// may not cancel an earlier one. While the clock is being slowed down, the
/// message may arrive before `at`.
template <class Self>
void wake_at(Self* self, const group_context& context, domain::time_us at) {
  auto wait = std::max<domain::time_us>(at - context.now(), 0);
  auto clock = context.env->manual();
  if (!clock)
    return self->delayed_send(self, std::chrono::microseconds(wait), wake{at});
  auto alarm = [weak_self = caf::actor_cast<caf::weak_actor_ptr>(self->ctrl()),
                at] {
    if (auto actor = weak_self.lock())
      caf::anon_send(caf::actor_cast<caf::actor>(actor), wake{at});
  };
  clock->set_alarm(clock->now_us() + wait, self->id(), std::move(alarm));
}

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::planned_append)
QUEEN_MESSAGE(queen::actors::submit)
QUEEN_MESSAGE(queen::actors::offer_passivation)
