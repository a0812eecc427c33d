// Boots a node on its data directory and takes it down again: opens the log
// and one store a raft group, replays what the log has over the stores, and
// spawns and wires the actors. Read this file first to see what there is.
//
//   tenant_group --prepares--> lease, partition, kv, timer_wheel
//        |                         | votes
//        +--spawns--> transaction <+
//                          | propose
//                        raft --records--> log_writer (one a node)
//                          | committed
//                       applier --applied--> participants, consumer groups,
//                                            transaction (answers)
//
// In a cluster `raft` and `tenant_group` talk to those of the other nodes over
// the links that `node_parts` gives; what comes from there enters by `arrived`.

#pragma once

#include "actors/group/group_context.hpp"
#include "actors/group/live_actor.hpp"
#include "actors/group/peer_clocks.hpp"
#include "actors/log_writer/log_writer_actor.hpp"
#include "actors/node/other_clusters.hpp"
#include "actors/peer/node_questions.hpp"
#include "actors/raft/raft_actor.hpp"
#include "actors/tenant_group/tenant_group_actor.hpp"
#include "persistence/directory_format.hpp"
#include "persistence/disk.hpp"

#include <caf/actor_system.hpp>

#include <chrono>
#include <functional>
#include <mutex>

namespace queen::actors {

struct backup_order;

struct node_settings {
  std::string directory;
  uint32_t groups = 1; // fixed when the directory is made
  bool verify_stores = false;
  uint64_t checkpoint_bytes = 256ull << 20;
  /// From here on no other node's store is taken in.
  unsigned disk_high_percent = 85;
  persistence::log_options log;
  group_limits limits;
  /// For the newest messages of all partitions that are in use, and for the ids
  /// of their dedup windows.
  size_t tail_bytes = 128 << 20;
  // -- of a cluster -----------------------------------------------------------
  raft::node_id self = 1;
  /// Who belongs to every group when its first entry is written; empty: the
  /// node waits to be added to a cluster.
  raft::members members{{1, {}}};
  /// Where members are reached now, whatever the log says; for a node that
  /// waits to be added too. Empty: as `members` says.
  raft::members reached;
  /// Whatever the log says: a majority of the members is lost for good.
  bool recover_members = false;
  /// The node set corrupt data aside. It must get the data of its peers, and
  /// never founds a new group with them.
  bool repairing = false;
  /// A clock that starts from the wall clocks skips the lag that it had.
  bool reset_clock = false;
  int64_t election_us = 1000000; // a leader that is silent so long is replaced
  /// What a group keeps in memory for followers that lack it (raft::options);
  /// past it they get a snapshot.
  size_t retain_bytes = raft::options{}.retain_bytes_max;
  uint32_t retain_ticks = raft::options{}.retain_ticks;
  /// No group of the cluster rises beyond this format level; 0: it may.
  format_level format_hold = 0;
  snapshot_pace snapshots;
  domain::time_us events_kept_us = 30ll * 86400 * 1000000;
};

/// What the node stands on; the simulator gives its own. All must outlive it.
struct node_parts {
  environment* env = nullptr;
  persistence::disk* disk = nullptr;
  std::function<result<std::unique_ptr<persistence::store>>(
    const std::string& directory)>
    open_store;
  /// A disk failed or an actor that nothing can replace did. Called from any
  /// thread; the process must end and recover by booting again.
  std::function<void(const error&)> fatal;
  /// Called in place of `fatal` when a store that the node serves from cannot
  /// be read. Optional.
  std::function<void(const error&)> store_failed;
  /// Something that whoever runs the node should know, while it goes on. From
  /// any thread.
  std::function<void(const std::string&)> notice = [](const std::string&) {};
  /// The way to another node; null for a node that will always be alone.
  peer_links::opener link_to;
  /// Whoever schedules actors must keep to it.
  lane_plan lanes;
};

class node {
public:
  /// Errors: io_failed, damaged (with file, offset and reason), format_newer,
  /// bad_setting (another number of groups than the directory was made with).
  static result<std::unique_ptr<node>>
  boot(caf::actor_system& system, node_settings settings, node_parts parts);
  ~node();

  raft::node_id self() const { return settings_.self; }
  /// Whose data it has; nil: its cluster has no identity yet.
  domain::uuid cluster() const { return formats_->mine().cluster; }
  uint32_t groups() const { return static_cast<uint32_t>(groups_.size()); }
  const tenant_group_actor& door(uint32_t group) const {
    return groups_[group]->tenants;
  }
  const group_status& status(uint32_t group) const {
    return *groups_[group]->status;
  }
  const raft_pulse& pulse(uint32_t group) const {
    return *groups_[group]->pulse;
  }
  /// Whether every member of the group reads this format level.
  bool read_by_members(uint32_t group, format_level level) const {
    return bool{formats_->read_by_members(group, level)};
  }
  /// How the node stands in a group; `answer` is called on an actor's thread.
  void view(uint32_t group, std::function<void(raft_view)> answer) const;
  const log_writer_stats& log_stats() const { return *log_stats_; }
  persistence::store& store(uint32_t group) { return *groups_[group]->store; }
  /// For who may still read when the node has stopped.
  std::shared_ptr<const persistence::store> rows(uint32_t group) const {
    return groups_[group]->store;
  }
  /// Those that live as long as the node, and the links to others.
  std::vector<live_actor> core_actors() const;

  /// A message of another node, and that there is a new connection to one. From
  /// any thread. What comes from a node of another cluster is dropped.
  void arrived(raft::node_id from, peer_message what);
  void connected(raft::node_id with);
  /// A connection has ended: whoever waited there asks again over the next one.
  void disconnected(raft::node_id with);
  /// What this node tells the others of itself when a connection begins and
  /// with every beat of it, and what another one told; empty: it is of a
  /// version that tells nothing. From any thread.
  std::string announce();
  void heard(raft::node_id from, std::string_view announced);
  /// Asks another node about itself: what it says, or why it says nothing. From
  /// any thread.
  void ask(raft::node_id whom, std::string what, std::chrono::microseconds wait,
           node_questions::told answer);
  /// How the others' questions are answered: `answer` is to be called once,
  /// from any thread. Must not block. Before it is set they get none.
  using answerer = std::function<void(std::string what,
                                      std::function<void(std::string)> answer)>;
  void answer_others(answerer how);
  /// Several times a second: questions that are too old get their answer, and
  /// the clocks are adjusted.
  void tick();

  /// Whether this node's disk has no room for writes that grow.
  void set_storage_full(bool full);
  /// Hands every leadership over where somebody can take it: nothing is lost
  /// without, but the others would wait for an election.
  void step_aside();
  /// Leads a group that has other members: it should step aside before it ends.
  bool leads_others() const;

  /// Writes a copy of every group into a folder while the node serves, one such
  /// copy at a time (actors/backup). From the thread that stops the node.
  void back_up(backup_order what);

  /// Ends every actor and makes the stores durable, so that the next boot has
  /// nothing to replay. Call when no request is in flight any more.
  void stop();
  /// Ends every actor as the death of its process would: nothing is made
  /// durable. Returns at once; the node must outlive the actors' ends.
  void abandon();

private:
  struct group {
    std::shared_ptr<persistence::store> store;
    std::unique_ptr<applier_state> state;
    std::shared_ptr<group_status> status = std::make_shared<group_status>();
    std::shared_ptr<raft_pulse> pulse = std::make_shared<raft_pulse>();
    tenant_group_actor tenants;
    raft_actor raft;
  };
  struct recovered;

  node(caf::actor_system& system, node_settings settings, node_parts parts);
  result<void> check_format();
  result<void> drop_copies();
  result<void> check_room();
  result<void> open_stores();
  std::string store_of(uint32_t g) const; // its directory
  result<void> check_store(uint32_t g, const raft::restored& core);
  result<std::vector<recovered>> recover_log();
  result<void> spawn(std::vector<recovered> recovered);
  void learn_cluster();
  void asked(raft::node_id from, node_question what);

  caf::actor_system& system_;
  node_settings settings_;
  node_parts parts_;
  std::unique_ptr<persistence::directory_lock> lock_;
  persistence::directory_format format_;
  std::shared_ptr<format_agreement> formats_;
  other_clusters strangers_;
  std::shared_ptr<peer_clocks> peer_clocks_ =
    std::make_shared<peer_clocks>(settings_.self);
  const uint64_t boot_id_ = parts_.env->random() | 1;
  std::unique_ptr<persistence::log> log_;
  std::shared_ptr<log_writer_stats> log_stats_ =
    std::make_shared<log_writer_stats>();
  std::vector<std::unique_ptr<group>> groups_;
  std::shared_ptr<peer_links> links_; // null: alone
  snapshots_actor snapshots_;         // null: alone
  std::unique_ptr<node_questions> questions_ =
    std::make_unique<node_questions>();
  std::mutex answerer_mutex_;
  answerer answerer_;
  std::vector<live_actor> core_actors_; // in the order in which they end
  caf::actor backup_;                   // the last one
  std::weak_ptr<void> backs_up_;        // lives while it does
  bool stopped_ = false;
};

} // namespace queen::actors
