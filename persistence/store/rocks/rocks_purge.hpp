// Compacts a whole database, so that no file keeps a replaced or erased value.
// The file PURGED in its directory records the end. Checkpoints do not copy
// that file. Thread safe.

#pragma once

#include "config/error.hpp"

#include <rocksdb/db.h>

#include <atomic>
#include <future>
#include <mutex>
#include <optional>
#include <set>

namespace queen::persistence {

class rocks_purge {
public:
  explicit rocks_purge(rocksdb::DB& db) : db_(db) {}

  bool is_done() const;
  /// Starts the compaction, or checks its result. Errors: io_failed, after
  /// which the next call starts again.
  result<void> advance();
  /// Cancels the compaction. Call it before the database closes.
  void stop();

private:
  using file_names = std::set<std::string>;

  result<file_names> data_files() const;
  file_names live_files() const;
  /// Returns the files that are obsolete, but not deleted yet.
  result<file_names> compact();

  rocksdb::DB& db_;
  std::atomic<bool> stopped_{false};
  std::mutex mutex_; // guards the members below
  std::future<result<file_names>> compaction_;
  std::optional<file_names> obsolete_; // after the compaction
};

} // namespace queen::persistence
