// Returns the disk space of erased rows. RocksDB compacts only when writes
// arrive, so an idle or full store would otherwise keep them forever. The
// compactions run on a thread of their own. Thread safe.

#pragma once

#include "persistence/store/store.hpp"

#include <rocksdb/db.h>

#include <atomic>
#include <future>
#include <map>
#include <mutex>

namespace queen::persistence {

class space_reclaimer {
public:
  explicit space_reclaimer(rocksdb::DB& db) : db_(db) {}
  ~space_reclaimer() { stop(); }
  space_reclaimer(const space_reclaimer&) = delete;
  space_reclaimer& operator=(const space_reclaimer&) = delete;

  /// See store::reclaim.
  void request(const erased_range& erased);
  /// Only rewrites blob files, as far as that is worth it.
  void request_blobs();
  /// Cancels a running compaction. The database is not used afterwards.
  void stop();

private:
  void start_work(); // with the mutex held
  /// An empty range stands for the blob files alone.
  std::optional<erased_range> take_request();
  bool has_tombstones(const erased_range& erased) const;
  /// Bytes of table files in a range, which is what compacting it rewrites.
  uint64_t table_bytes(const erased_range& erased) const;
  void compact(const erased_range& erased);
  void rewrite_blob_files();

  rocksdb::DB& db_;
  std::atomic<bool> stopped_{false};
  std::mutex mutex_;                     // guards the members below
  std::map<char, erased_range> pending_; // by table
  bool blobs_pending_ = false, working_ = false;
  std::future<void> work_;
};

} // namespace queen::persistence
