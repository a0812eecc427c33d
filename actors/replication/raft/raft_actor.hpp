// The actor that drives one Raft group's consensus core. It feeds in proposals
// and peer messages, and passes records to the log writer, messages to the
// peers and committed entries to the applier. It tracks which request waits for
// which proposal; the core makes all consensus decisions.

#pragma once

#include "actors/protocol/format_agreement.hpp"
#include "actors/protocol/group_status.hpp"
#include "actors/replication/applier/applier_actor.hpp"
#include "actors/replication/log_reader/log_reader_actor.hpp"
#include "actors/replication/log_writer/log_writer_actor.hpp"
#include "actors/replication/peer/peer_links.hpp"
#include "actors/replication/raft/fitness.hpp"
#include "actors/replication/raft/raft_view.hpp"
#include "actors/replication/snapshot/snapshots_actor.hpp"
#include "persistence/payload_key.hpp"
#include "raft/core.hpp"

namespace queen::actors {

/// The actors that are spawned after the Raft actor, because they need its
/// handle.
struct start_raft {
  applier_actor applier;
  leadership_listener tenants;
  snapshots_actor snapshots; // null: standalone
};

struct run_core {};
struct raft_tick {};

/// A message from a peer.
struct raft_received {
  raft_message message;
};

/// Transfers leadership to the given node, or to any voter if `to` is 0. The
/// optional `on_reply` reports whether the transfer started; it runs in the
/// actor and must not block.
struct leadership_transfer {
  raft::node_id to = 0;
  std::function<void(result<void>)> on_reply = nullptr;
};

using raft_actor = caf::typed_actor<
  // An entry or a read barrier from this node's sequencer.
  caf::reacts_to<propose>, caf::reacts_to<read_barrier>,
  // A loaded actor has failed, so its epoch must end.
  caf::reacts_to<restart_epoch>,
  // No further entry follows: write the held ones now.
  caf::reacts_to<release_sync>,
  // A membership query or change.
  caf::reacts_to<membership_request>,
  // The log has made records durable.
  caf::reacts_to<written>,
  // The applier's store holds everything up to an index.
  caf::reacts_to<applied_upto>,
  // The store is durable up to an index.
  caf::reacts_to<checkpointed>,
  // All actors exist: start.
  caf::reacts_to<start_raft>,
  // To itself: process the core's accumulated output.
  caf::reacts_to<run_core>,
  // To itself: the tick timer.
  caf::reacts_to<raft_tick>,
  // From the other nodes of the group.
  caf::reacts_to<raft_received>,
  // The result of a read of the log for a lagging member.
  caf::reacts_to<log_entries_read>,
  // A snapshot transfer to a peer has finished or failed.
  caf::reacts_to<snapshot_sent>,
  // A complete snapshot has arrived.
  caf::reacts_to<snapshot_arrived>,
  // The snapshot has replaced the store.
  caf::reacts_to<snapshot_installed>,
  // Transfer leadership.
  caf::reacts_to<leadership_transfer>,
  // Report the current state.
  caf::reacts_to<view_raft>>;

struct raft_wiring {
  uint32_t group = 0;
  raft::node_id self = 1;
  std::shared_ptr<raft::core> core;
  log_writer_actor log;
  log_reader_actor log_reader; // null: standalone
  std::shared_ptr<group_status> status;
  std::shared_ptr<raft_counters> counters = std::make_shared<raft_counters>();
  environment* env = nullptr;
  std::shared_ptr<peer_links> links; // null: standalone
  std::shared_ptr<format_agreement> formats;
  persistence::payload_key_ptr keys; // null: the node has none
  std::shared_ptr<const fitness_table> member_fitness; // null: unknown
  int64_t tick_us = 100000;
  /// Forced recovery: the core's members differ from the log's, and are
  /// proposed when this node first leads.
  bool log_members = false;
  /// A disposable copy of an archive, which no earlier release will open.
  bool is_fork = false;
  /// As the store had them at boot.
  std::vector<domain::due_gap> due_gaps;
  /// At boot, the store had applied an entry that names the members.
  bool has_stored_members = false;
  /// Configured addresses. They override the log's, so that all members can
  /// move at once.
  raft::members addresses;
  /// False while this node must not raise the format level, as a leader would.
  std::function<bool()> may_campaign = [] { return true; };
  /// Operator log messages, and fatal errors.
  std::function<void(const std::string&)> notice = [](const std::string&) {};
  std::function<void(const std::string&)> warn = [](const std::string&) {};
  std::function<void(const error&)> fatal = [](const error&) {};

  /// Whether a member can read this format level. Errors: as
  /// format_agreement reports them.
  result<void> supports(raft::node_id node, format_level level) const {
    return level == first_level || !formats ? result<void>{}
                                            : formats->check_node(node, level);
  }
};

raft_actor::behavior_type raft_group(raft_actor::pointer self,
                                     raft_wiring wiring);

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::start_raft)
QUEEN_MESSAGE(queen::actors::run_core)
QUEEN_MESSAGE(queen::actors::raft_tick)
QUEEN_MESSAGE(queen::actors::raft_received)
QUEEN_MESSAGE(queen::actors::leadership_transfer)
