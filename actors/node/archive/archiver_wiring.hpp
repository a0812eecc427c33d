// What a node gives its archiver.

#pragma once

#include "actors/node/archive/archive_settings.hpp"
#include "actors/node/backup/backup_actor.hpp"
#include "actors/replication/raft/raft_view.hpp"
#include "persistence/log/log.hpp"

namespace queen::actors {

struct archiver_wiring {
  struct group {
    std::shared_ptr<const group_status> status;
    std::shared_ptr<const persistence::store> store;
    raft::index_t last_at_boot = 0; // in the log or the store
    std::shared_ptr<const raft_counters> counters;
  };
  /// A leader that was heard within this time has missed no heartbeat.
  int64_t heartbeat_gap_us = 0;
  archive_settings settings;
  environment* env = nullptr;
  persistence::disk* disk = nullptr;
  std::string data_directory;
  raft::node_id self = 1;
  unsigned disk_high_percent = 100;
  std::vector<group> groups;
  /// The id in FORMAT, or nil. A forced recovery changes it before the store's.
  std::function<domain::uuid()> cluster;
  /// Has the group's leader commit an entry with only a stamp. `on_reply` is
  /// called once, from any thread.
  std::function<void(uint32_t group, std::function<void(bool)> on_reply)>
    append_empty_entry;
  std::shared_ptr<persistence::archive_hold> hold;
  std::function<void()> on_hold_moved;
  std::function<void(const std::string&)> warn;
};

} // namespace queen::actors
