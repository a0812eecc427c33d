// Removes earlier plaintext from a node's files once all its rows are
// encrypted. The stores keep replaced values until a compaction, and the log
// keeps old records in files that it reuses. Thread safe; blocks.

#pragma once

#include "actors/node/archive/archive_settings.hpp"
#include "actors/replication/log_writer/log_writer_actor.hpp"
#include "actors/replication/raft/raft_actor.hpp"

#include <mutex>

namespace queen::actors {

struct purge_wiring {
  struct group {
    std::shared_ptr<persistence::store> store;
    raft_actor raft;
  };
  environment* env = nullptr;
  persistence::disk* disk = nullptr;
  std::string directory;
  unsigned disk_high_percent = 100;
  std::vector<group> groups;
  log_writer_actor log;
  std::shared_ptr<const log_writer_stats> log_stats;
  std::string archive_directory; // empty: the node does not archive
  std::function<std::optional<archive_status>()> archive;
};

class plaintext_purge {
public:
  explicit plaintext_purge(purge_wiring wiring) : wiring_(std::move(wiring)) {}

  /// Starts or continues the purge, and describes where plaintext may remain.
  /// Call it until that is empty. Errors: storage_full, io_failed, damaged.
  result<std::vector<std::string>> advance();

private:
  result<bool> has_plaintext_rows() const;
  /// These two return whether they are done.
  result<bool> purge_stores();
  result<bool> purge_log();
  result<void> find_copies(std::vector<std::string>& remaining);
  result<void> find_former_archives(std::vector<std::string>& remaining) const;

  const purge_wiring wiring_;
  std::mutex mutex_;
  bool has_encrypted_rows_ = false; // only; this cannot change back
  int64_t started_us_ = 0;
  std::optional<size_t> compacting_; // the group
  bool is_archive_shipped_ = false;
};

} // namespace queen::actors
