// Backs up every Raft group of this node into a directory while the node
// serves. Each backup has its own actor and thread, because it blocks on the
// disk. It contacts the tenant groups only to learn which index their stores
// must reach, and never blocks another actor.
// The stages are: find read points, take checkpoints, copy them in chunks,
// write the manifest. After each chunk it pauses for as long as the chunk took,
// which leaves at least half of the disk and of a core to other work.

#pragma once

#include "actors/node/backup/store_checkpoint.hpp"
#include "actors/protocol/group_status.hpp"
#include "actors/tenant_group/tenant_group_actor.hpp"

#include <caf/typed_event_based_actor.hpp>

namespace queen::actors {

struct backup_report {
  struct group {
    raft::index_t index = 0; // last entry included
    size_t files = 0;
  };
  uint64_t bytes = 0;
  int64_t took_us = 0;
  std::vector<group> groups;
};

struct backup_request {
  std::string destination; // must be new or empty
  /// Optional. Runs first, while no other backup can, and returns the
  /// destination. May block.
  std::function<result<std::string>()> prepare;
  /// Whether a backup may be written there, and how many bytes are free. Null
  /// means no restriction. Both may block.
  std::function<result<void>(const std::string& destination)> check_directory;
  std::function<result<uint64_t>(const std::string& destination)> free_space;
  /// Optional. Polled once all files are copied; the manifest waits for true.
  std::function<bool(const backup_report&)> may_complete;
  /// Called exactly once, on any thread. Errors: backup_exists; storage_full,
  /// io_failed, damaged; timeout if the node lags or a group has no leader;
  /// overloaded if another backup is running; shutting_down.
  std::function<void(result<backup_report>)> on_done;
};

/// To itself: run the next step.
struct backup_step {};
/// A Raft group's reply to a read_point command.
struct group_replied {
  uint64_t group = 0;
  domain::reply reply;
};

using backup_actor =
  caf::typed_actor<caf::reacts_to<backup_step>, caf::reacts_to<group_replied>>;

struct backup_wiring {
  struct group {
    tenant_group_actor tenant_group;
    std::shared_ptr<const group_status> status;
    std::shared_ptr<persistence::store> store;
  };
  environment* env = nullptr;
  persistence::disk* disk = nullptr;
  std::string snapshots_directory; // ends with a slash
  unsigned disk_full_percent = 100;
  raft::node_id self = 1;
  std::string version; // of queend
  store_opener open_store;
  std::vector<group> groups;
  std::function<void(const std::string&)> notice;
  /// No other backup starts while this is held.
  std::shared_ptr<void> exclusive;
};

backup_actor::behavior_type backup(backup_actor::pointer self,
                                   backup_request request,
                                   backup_wiring wiring);

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::backup_step)
QUEEN_MESSAGE(queen::actors::group_replied)
