// A copy of another node's store as it arrives: files in a directory that count
// for nothing before the copy is whole and looked at.

#pragma once

#include "actors/replication/snapshot/snapshot_position.hpp"
#include "persistence/disk/disk.hpp"
#include "persistence/store/store.hpp"

#include <functional>

namespace queen::actors {

using store_opener = std::function<result<std::unique_ptr<persistence::store>>(
  const std::string& directory)>;

class incoming_snapshot {
public:
  /// The free bytes that a snapshot must leave for the log and the stores. One
  /// that is smaller than the store that it replaces needs less, because its
  /// installation frees space.
  static constexpr uint64_t headroom_bytes = 32 << 20;
  static constexpr uint64_t shrinking_headroom_bytes = 1 << 20;

  incoming_snapshot(persistence::disk& on, std::string directory)
    : disk_(on), directory_(std::move(directory)) {}

  const std::string& directory() const { return directory_; }

  /// `store_bytes`: the size of the store that the snapshot replaces. Errors of
  /// all: io_failed; storage_full if the rest of the snapshot does not fit.
  result<void> begin(const std::vector<snapshot_file>& files,
                     uint64_t store_bytes);
  /// `ends_file`: nothing more comes for it.
  result<void> write(const std::string& name, uint64_t position,
                     std::string_view bytes, bool ends_file);
  result<void> drop();

  struct last_entry {
    raft::index_t index = 0;
    raft::term_t term = 0;
    format_level level = first_level; // the highest in the store
  };
  /// Makes it durable, opens it as a store and reads all of it against its
  /// checksums. Errors: damaged too, and bad_setting: it is not of the cluster
  /// whose data this node holds.
  result<last_entry> check(const store_opener& open, persistence::store& held);

private:
  result<void> check_free_space();

  persistence::disk& disk_;
  const std::string directory_;
  uint64_t total_bytes_ = 0;
  uint64_t written_bytes_ = 0;
  bool shrinks_store_ = false;
  std::unique_ptr<persistence::file> open_;
  std::string name_; // of the open file
  uint64_t unsynced_ = 0;
};

} // namespace queen::actors
