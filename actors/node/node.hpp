// Boots a node on its data directory and shuts it down: opens the log and one
// store per Raft group, replays the log over the stores, and spawns and
// connects the actors. Start here for an overview of the actors:
//
//   tenant_group --prepares--> lease, partition, kv, timer_wheel
//        |                         | votes
//        +--spawns--> transaction <+
//                          | propose
//                        raft --records--> log_writer (one per node)
//                          | committed
//                       applier --applied--> participants, consumer groups,
//                                            transaction (replies)
//
// In a cluster, `raft` and `tenant_group` reach their counterparts on other
// nodes through the links of `node_parts`. Peer messages enter at
// `on_peer_message`.

#pragma once

#include "actors/node/archive/archive_settings.hpp"
#include "actors/node/commit_lag.hpp"
#include "actors/node/foreign_peers.hpp"
#include "actors/node/level_upgrade.hpp"
#include "actors/protocol/group_context.hpp"
#include "actors/protocol/shared_settings.hpp"
#include "actors/replication/log_writer/log_writer_actor.hpp"
#include "actors/replication/peer/peer_queries.hpp"
#include "actors/replication/raft/raft_actor.hpp"
#include "actors/runtime/live_actor.hpp"
#include "actors/runtime/peer_clocks.hpp"
#include "actors/tenant_group/tenant_group_actor.hpp"
#include "persistence/directory_format.hpp"
#include "persistence/disk/disk.hpp"

#include <caf/actor_system.hpp>

#include <chrono>
#include <functional>
#include <future>
#include <mutex>

namespace queen::actors {

class archiver;
struct backup_request;
class plaintext_purge;
class survivor_watch;

/// What a repair recorded of one Raft group before it set the data aside.
struct set_aside_log {
  raft::log_position end = {}; // zero: unknown
  raft::members members = {};  // empty: unknown
};

struct node_settings {
  std::string directory;
  uint32_t groups = 1; // fixed when the directory is created
  bool verify_stores = false;
  /// Stores beyond this total size are not verified, so that the boot is quick.
  uint64_t verify_bytes_max = 32 << 20;
  uint64_t checkpoint_bytes = 256ull << 20;
  /// Above this disk usage, the log releases its spare segments.
  unsigned disk_high_percent = 85;
  persistence::log_options log;
  group_limits limits;
  /// Cache for the newest messages of loaded partitions and for the ids in
  /// their dedup windows.
  size_t tail_bytes = 128 << 20;
  /// Beyond this many partition and lease actors, the least recently used
  /// leave.
  size_t loaded_actors_max = SIZE_MAX;
  /// Backlog reads that take this long on average move to the block loaders.
  int64_t slow_read_us = 200;
  // -- cluster ----------------------------------------------------------------
  raft::node_id self = 1;
  /// The initial members of every Raft group. Empty: the node waits to be added
  /// to a cluster.
  raft::members members{{1, {}}};
  /// Current member addresses, which override those in the log. Also set on a
  /// node that waits to be added. Empty: use `members`.
  raft::members addresses;
  /// Use `members` instead of the membership in the log, because a majority is
  /// permanently lost (forced_recovery.hpp).
  bool recover_members = false;
  /// Whether corrupt data may be replaced (repair/self_repair.hpp).
  bool auto_repair = true;
  /// By Raft group, if the node set its data aside. It must then get at least
  /// that data from the members of `set_aside_cluster`.
  std::vector<set_aside_log> set_aside;
  std::string set_aside_cluster; // empty: unknown
  /// A clock that starts from the wall clocks skips the lag that it had.
  bool reset_clock = false;
  int64_t election_us = 1000000; // election timeout
  /// Memory that all Raft groups together use for lagging followers' entries
  /// (raft::options). A follower that is further behind is served from disk.
  size_t retain_bytes = raft::options{}.retain_bytes_max;
  uint32_t retain_ticks = raft::options{}.retain_ticks;
  /// The level that the node announces. The simulator lowers it to stand for
  /// the previous release.
  format_level highest_level = newest_level;
  snapshot_pace snapshots;
  domain::time_us events_kept_us = 30ll * 86400 * 1000000;
  archive_settings archive;
  std::optional<fork_origin> fork;
  /// Empty: the caller chooses each request's Raft group, and is not checked.
  std::optional<shared_settings> shared;
};

/// The node's dependencies, which the simulator replaces. All must outlive the
/// node.
struct node_parts {
  environment* env = nullptr;
  persistence::disk* disk = nullptr;
  std::function<result<std::unique_ptr<persistence::store>>(
    const std::string& directory)>
    open_store;
  /// Reports a disk failure or the failure of an essential actor. Called from
  /// any thread; the process must exit and recover at its next start.
  std::function<void(const error&)> fatal;
  /// Called in place of `fatal` when a store that the node serves from cannot
  /// be read. Optional.
  std::function<void(const error&)> store_failed;
  /// Logs an event of interest to the operator. Called from any thread.
  std::function<void(const std::string&)> notice = [](const std::string&) {};
  /// The same for a state that the operator may have to resolve.
  std::function<void(const std::string&)> warn = [](const std::string&) {};
  /// Opens a link to a peer. Null on a standalone node.
  peer_links::opener link_to;
  /// The scheduler must use the same plan.
  lane_plan lanes;
};

class node {
public:
  /// Errors: io_failed, damaged (with file, offset and reason), format_newer,
  /// bad_setting (the number of Raft groups differs from the directory's),
  /// recovery_needed (starting could give up acknowledged data).
  static result<std::unique_ptr<node>>
  boot(caf::actor_system& system, node_settings settings, node_parts parts);
  ~node();

  raft::node_id self() const { return settings_.self; }
  /// The cluster id; nil until the cluster has one.
  domain::uuid cluster() const {
    return formats_->local_announcement().cluster;
  }
  uint32_t groups() const { return static_cast<uint32_t>(groups_.size()); }
  const tenant_group_actor& tenant_group_of(uint32_t group) const {
    return groups_[group]->tenants;
  }
  const group_status& status(uint32_t group) const {
    return *groups_[group]->status;
  }
  const raft_counters& counters(uint32_t group) const {
    return *groups_[group]->counters;
  }
  /// Null without `node_settings::shared`.
  tenant_guard* tenants() const { return tenants_.get(); }
  /// Whether every Raft group has a leader whose data this node has applied.
  bool caught_up() const;
  /// The nodes whose disks have stalled, as they last announced.
  std::set<raft::node_id> stalled_nodes() const;
  /// The nodes that have long lacked committed entries, as they last announced.
  std::set<raft::node_id> lagging_nodes() const;
  /// The connected nodes of another cluster that this one may have replaced by
  /// mistake.
  std::set<raft::node_id> claimants() const {
    return foreign_peers_.claimants();
  }
  /// The members to which this node cannot connect.
  std::set<raft::node_id> unreachable_peers() const;
  /// Whether a Raft group has no majority without a stalled disk or a lagging
  /// node.
  bool is_blocked_by_disks() const;
  /// The lowest format level among the Raft groups.
  format_level level() const;
  /// Why a Raft group stays below the serving level, and what the operator must
  /// do; nothing if it needs only time.
  std::optional<std::string> upgrade_obstacle() const {
    return level() < serving_level ? upgrade_->obstacle() : std::nullopt;
  }
  /// Whether every member of the group reads this format level.
  bool members_support(uint32_t group, format_level level) const {
    return bool{formats_->check_members(group, level)};
  }
  /// This node's state in a Raft group. `on_reply` is called on an actor's
  /// thread.
  void view(uint32_t group, std::function<void(raft_view)> on_reply) const;
  const log_writer_stats& log_stats() const { return *log_stats_; }
  persistence::store& store(uint32_t group) { return *groups_[group]->store; }
  /// Whether the boot checked all of the store's files.
  bool store_verified(uint32_t group) const { return groups_[group]->verified; }
  /// The last index that the log or the store had before this boot.
  raft::index_t last_at_boot(uint32_t group) const {
    return groups_[group]->last_at_boot;
  }
  /// For readers that may outlive the node.
  std::shared_ptr<const persistence::store> rows(uint32_t group) const {
    return groups_[group]->store;
  }
  /// The actors that live as long as the node, including the peer links.
  std::vector<live_actor> core_actors() const;

  /// Peer events, from any thread. Messages from a node of another cluster are
  /// dropped.
  void on_peer_message(raft::node_id from, peer_message message);
  void on_peer_connected(raft::node_id peer);
  /// Requests that were in flight on the connection are resent on the next one.
  void on_peer_disconnected(raft::node_id peer);
  /// The connection that carries this node's messages to the peer has been
  /// established, or has failed.
  void set_peer_reachable(raft::node_id peer, bool reachable);
  /// The keep-alives to send while long work delays the actors, each with its
  /// recipient. From any thread.
  std::vector<std::pair<raft::node_id, peer_message>> keep_alives() const;
  /// The announcement that a node sends when a connection opens and with every
  /// heartbeat. It is empty from versions that predate announcements. From any
  /// thread.
  std::string announce();
  void on_announcement(raft::node_id from, std::string_view bytes);
  /// Sends a status query to a peer; `on_reply` gets the response or an error.
  /// From any thread.
  void query_peer(raft::node_id peer, std::string query_text,
                  std::chrono::microseconds timeout,
                  peer_queries::callback on_reply);
  /// Handles status queries from peers. It must not block, and must call
  /// `respond` once, from any thread. Queries that arrive before a handler is
  /// set get no response.
  using query_handler = std::function<void(
    std::string query_text, std::function<void(std::string)> respond)>;
  void set_query_handler(query_handler handler);
  /// Call several times per second: times out queries and adjusts the cluster
  /// clocks.
  void tick();

  /// Whether the disk is too full for writes that add data. A full node is
  /// unfit to lead.
  void set_storage_full(bool full);
  /// Measures how much more the disk can take, for the announcements. Call
  /// several times per second, from a thread that may wait for the disk.
  void measure_space();
  /// Transfers every leadership to another voter where possible. This only
  /// saves the peers an election timeout; it is not needed for safety.
  void transfer_leaderships();
  /// Whether this node leads a Raft group with other members, and should
  /// therefore transfer leadership before it stops.
  bool leads_others() const;

  /// Starts an online backup of every Raft group. Only one runs at a time. Call
  /// from the thread that stops the node.
  void back_up(backup_request order);
  /// Starts a base of the archive if one is due. Call regularly, from that
  /// thread.
  void start_due_base();
  /// Makes a base due. From any thread; blocks. Errors: bad_request if the node
  /// does not archive; io_failed.
  result<void> demand_base();
  /// Empty if the node does not archive. From any thread.
  std::optional<archive_status> archive() const;
  const std::optional<fork_origin>& fork() const { return settings_.fork; }
  plaintext_purge& purge() const { return *purge_; }

  /// Stops every actor and flushes the stores if that fits, so that the next
  /// boot has nothing to replay. No request may be in flight.
  void stop();
  /// Kills every actor as a crash would, without flushing. Returns at once; the
  /// node must outlive the actors.
  void abandon();

private:
  struct group {
    std::shared_ptr<persistence::store> store;
    std::unique_ptr<applier_state> state;
    std::shared_ptr<group_status> status = std::make_shared<group_status>();
    std::shared_ptr<raft_counters> counters = std::make_shared<raft_counters>();
    tenant_group_actor tenants;
    raft_actor raft;
    bool verified = false;
    raft::index_t last_at_boot = 0;
    commit_lag lag; // only `tick` uses it
  };
  struct shared_actors;

  node(caf::actor_system& system, node_settings settings, node_parts parts);
  result<void> start();
  result<void> check_format();
  result<void> remove_stale_snapshots();
  result<void> check_free_space();
  result<void> open_stores();
  result<std::vector<raft::restored>> recover_log();
  void spawn(std::vector<raft::restored> recovered);
  void guard_tenants(const std::vector<raft::restored>& recovered);
  shared_actors spawn_shared();
  raft_actor spawn_raft(uint32_t g, raft::restored recovered,
                        const shared_actors& shared);
  tenant_group_actor spawn_tenant_group(uint32_t g,
                                        const shared_actors& shared);
  applier_actor spawn_applier(uint32_t g, const shared_actors& shared);
  caf::actor spawn_archiver();
  void connect_purge();
  void learn_cluster();
  void learn_recovery();
  /// Calls `write`, on another thread if the caller owns the peer connections.
  /// Does nothing while an earlier write is in progress.
  void write_format(std::function<void()> write);
  void check_claim(raft::node_id from, const cluster_view& theirs);
  bool is_new_cluster() const;
  std::set<raft::node_id> nodes_with(fitness state) const;
  fitness own_fitness() const;
  void on_peer_query(raft::node_id from, peer_query query);

  caf::actor_system& system_;
  node_settings settings_;
  node_parts parts_;
  std::unique_ptr<persistence::directory_lock> lock_;
  persistence::directory_format format_;
  std::shared_ptr<format_agreement> formats_;
  std::shared_ptr<level_upgrade> upgrade_ =
    std::make_shared<level_upgrade>(format_, formats_);
  std::mutex naming_mutex_;
  std::future<void> naming_; // writes the cluster id to `format_`
  foreign_peers foreign_peers_;
  std::unique_ptr<survivor_watch> survivor_; // see pending_join
  std::shared_ptr<peer_clocks> peer_clocks_ =
    std::make_shared<peer_clocks>(settings_.self);
  const uint64_t boot_id_ = parts_.env->random() | 1;
  std::shared_ptr<fitness_table> fitness_ = std::make_shared<fitness_table>();
  std::atomic<bool> storage_full_{false};
  std::atomic<bool> lagging_{false};
  std::atomic<uint64_t> storable_bytes_{UINT64_MAX};
  std::shared_ptr<tenant_guard> tenants_;
  std::unique_ptr<persistence::log> log_;
  log_writer_actor log_writer_;
  std::shared_ptr<log_writer_stats> log_stats_ =
    std::make_shared<log_writer_stats>();
  std::vector<std::unique_ptr<group>> groups_;
  std::shared_ptr<peer_links> links_; // null: standalone
  snapshots_actor snapshots_;         // null: standalone
  std::unique_ptr<peer_queries> queries_ = std::make_unique<peer_queries>();
  std::mutex query_handler_mutex_;
  query_handler query_handler_;
  std::vector<live_actor> core_actors_;
  std::vector<live_actor> disk_readers_; // stateless, so not listed for
                                         // operators in shutdown order
  caf::actor backup_;                    // the most recent one
  std::weak_ptr<void> backup_running_;   // expires when the backup ends
  std::shared_ptr<archiver> archiver_;   // null: no archive
  std::shared_ptr<plaintext_purge> purge_;
  bool stopped_ = false;
};

} // namespace queen::actors
