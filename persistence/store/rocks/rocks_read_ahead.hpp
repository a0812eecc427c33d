// Serves point reads that follow each other in key order, as those of a backlog
// of jobs do. An iterator's step costs a tenth of a lookup. Thread safe.

#pragma once

#include "persistence/store/shared_row.hpp"

#include <rocksdb/db.h>

#include <mutex>
#include <optional>
#include <vector>

namespace queen::persistence {

class rocks_read_ahead {
public:
  explicit rocks_read_ahead(rocksdb::DB& db) : db_(db) {}

  /// Empty if the row was not read ahead, or the database has changed since.
  std::optional<shared_row> take(std::string_view key);
  /// Call after a lookup has found a row. May read the rows that follow it.
  void on_lookup(std::string_view key, size_t value_bytes);

private:
  struct window {
    rocksdb::SequenceNumber version = 0;
    std::vector<std::pair<inline_bytes<32>, std::optional<shared_row>>> rows;
    size_t taken = 0;
  };

  window read_after(std::string_view key, size_t count) const;

  rocksdb::DB& db_;
  std::mutex mutex_;
  window window_;
  size_t lookups_ = 0; // since the window was read
  size_t backoff_ = 1; // multiplies the lookups between trials
};

} // namespace queen::persistence
