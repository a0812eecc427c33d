// Runs one applier_state on its Raft group's store. Committed entries are
// written as one batch of rows. The affected actors are then notified in log
// order: participants first, then consumer groups, and last the actor that
// replies to the client.

#pragma once

#include "actors/protocol/leadership.hpp"
#include "actors/protocol/recent_partitions.hpp"
#include "actors/replication/applier/applier_state.hpp"
#include "actors/replication/applier/disk_room.hpp"
#include "actors/replication/applier/install_messages.hpp"

#include <caf/typed_event_based_actor.hpp>

#include <functional>

namespace queen::actors {

struct committed_entry {
  uint64_t index = 0;
  uint64_t term = 0;
  /// The entry as proposed; null if only its encoding is available.
  std::shared_ptr<const domain::log_entry> entry;
  /// If `entry` is null too, this is a Raft no-op or a read barrier.
  std::shared_ptr<const std::string> bytes;
  std::shared_ptr<const in_flight> waiting;
  /// The new membership (raft/membership.hpp), or null.
  std::shared_ptr<const std::string> members;
  bool barrier =
    false; // no log entry; completes when all earlier ones are applied
  uint64_t leader_epoch =
    0; // nonzero: this node leads from here on, in this epoch
};

struct committed {
  std::vector<committed_entry> entries;
};

/// To Raft: the store contains every entry up to `index`.
struct applied_upto {
  uint64_t index = 0;
};

/// To Raft: the store is durable up to `index`.
struct checkpointed {
  uint64_t index = 0;
};

using progress_listener =
  caf::typed_actor<caf::reacts_to<applied_upto>, caf::reacts_to<checkpointed>>;

/// Makes the store durable up to `index` and notifies `listener`.
struct make_checkpoint {
  persistence::store* store = nullptr;
  uint64_t index = 0;
  progress_listener listener;
  std::vector<persistence::erased_range> reclaim = {}; // afterwards
};

struct store_drained {};

/// Moves the rows buffered in memory to RocksDB and notifies `listener`.
struct drain_store {
  persistence::store* store = nullptr;
  caf::typed_actor<caf::reacts_to<store_drained>> listener;
};

// They run a store's blocking operations, each on a thread of its own, so that
// the applier only ever writes to memory.
using checkpoint_taker = caf::typed_actor<caf::reacts_to<make_checkpoint>>;
using store_drainer_actor = caf::typed_actor<caf::reacts_to<drain_store>>;

struct apply_now {};

/// Triggers the checkpoint that releases the disk space of deleted rows.
struct checkpoint_due {
  bool queue_deleted = false;
};

/// Ends an interval of the reclaim_planner.
struct reclaim_due {};

using applier_actor = caf::typed_actor<
  // Entries that the log has committed.
  caf::reacts_to<committed>,
  // Replaces the store with a snapshot from another node.
  caf::reacts_to<install_snapshot>,
  // To itself: apply the queued entries.
  caf::reacts_to<apply_now>,
  // To itself.
  caf::reacts_to<checkpoint_due>, caf::reacts_to<reclaim_due>,
  // The store's write buffer has been drained.
  caf::reacts_to<store_drained>>;

struct applier_wiring {
  applier_state* state = nullptr; // loaded; owned by the node
  persistence::store* store = nullptr;
  std::shared_ptr<recent_partitions> active =
    std::make_shared<recent_partitions>();
  leadership_listener tenants;
  progress_listener raft;
  /// Two actors, because draining the write buffer cannot wait for a
  /// checkpoint.
  checkpoint_taker checkpointer;
  store_drainer_actor drainer;
  /// A checkpoint is taken after this many bytes of applied entries.
  uint64_t checkpoint_bytes = 256ull << 20;
  /// Called if a store write fails or an entry is corrupt. Must stop the node.
  std::function<void(const error&)> fatal;
  dispatch_table_ptr dispatch; // direct dispatch table of its lane
  std::function<disk_room()> room;
};

applier_actor::behavior_type applier(applier_actor::pointer self,
                                     applier_wiring wiring);

store_drainer_actor::behavior_type
store_drainer(store_drainer_actor::pointer self,
              std::function<void(const error&)> fatal);

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::committed)
QUEEN_MESSAGE(queen::actors::applied_upto)
QUEEN_MESSAGE(queen::actors::checkpointed)
QUEEN_MESSAGE(queen::actors::make_checkpoint)
QUEEN_MESSAGE(queen::actors::store_drained)
QUEEN_MESSAGE(queen::actors::drain_store)
QUEEN_MESSAGE(queen::actors::apply_now)
QUEEN_MESSAGE(queen::actors::checkpoint_due)
QUEEN_MESSAGE(queen::actors::reclaim_due)
