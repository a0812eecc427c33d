// An immutable checkpoint of a store on the node's own disk. RocksDB creates it
// from hard links, so it costs a flush, plus the space of the files that the
// store deletes in the meantime. The destructor removes it.

#pragma once

#include "actors/replication/snapshot/incoming_snapshot.hpp"

namespace queen::actors {

/// The cluster id in the store of group 0, as a backup names it; empty if there
/// is none. Errors: io_failed, damaged.
result<std::string> cluster_name(const persistence::store& store);

class store_checkpoint {
public:
  /// `directory` has a snapshot's name, and anything in it is removed.
  store_checkpoint(persistence::disk& disk, std::string directory);
  ~store_checkpoint();
  store_checkpoint(const store_checkpoint&) = delete;
  store_checkpoint& operator=(const store_checkpoint&) = delete;

  /// The store stays writable meanwhile. Errors: io_failed, damaged.
  result<void> create(persistence::store& source, const store_opener& open);

  const std::string& directory() const { return directory_; }
  raft::index_t index() const { return index_; } // of its last entry
  raft::term_t term() const { return term_; }
  domain::time_us stamp() const { return stamp_; }
  domain::time_us lagged_write_at() const { return lagged_write_at_; }
  format_level level() const { return level_; }
  const std::string& cluster() const { return cluster_; }
  const std::vector<snapshot_file>& files() const { return files_; }
  uint64_t bytes() const;

private:
  result<void> inspect(const store_opener& open);

  persistence::disk& disk_;
  const std::string directory_;
  raft::index_t index_ = 0;
  raft::term_t term_ = 0;
  domain::time_us stamp_ = 0, lagged_write_at_ = 0;
  format_level level_ = first_level;
  std::string cluster_;
  std::vector<snapshot_file> files_;
};

} // namespace queen::actors
