// The bytes that apply stored and erased, for planning compactions. Unlike the
// rows, these estimates may differ between nodes.

#pragma once

#include "actors/replication/applier/pending_rows.hpp"

#include <map>

namespace queen::actors {

/// Erased keys, timers, dead letters and expired records.
class erased_records {
public:
  struct table_sum {
    uint64_t bytes = 0;
    uint64_t unread_rows = 0;
    size_t sampled_bytes = 0; // of the last value that was read
  };

  void add(std::string_view key, size_t value_bytes) {
    tables_[key.front()].bytes += key.size() + value_bytes;
  }

  /// For a row that apply is about to erase without reading it. Only a few
  /// are read, and stand for those that follow.
  void add_unread(const pending_rows& rows, std::string_view key) {
    constexpr uint64_t rows_per_sample = 31;
    auto& table = tables_[key.front()];
    if (table.unread_rows++ % rows_per_sample == 0)
      table.sampled_bytes = rows.get(key).value_or("").size();
    table.bytes += key.size() + table.sampled_bytes;
  }

  const std::map<char, table_sum>& tables() const { return tables_; }

private:
  std::map<char, table_sum> tables_;
};

struct space_changes {
  uint64_t appended_bytes = 0;      // of messages
  persistence::erased_range erased; // messages
  uint64_t added_record_bytes = 0;  // of new keys and timers
  erased_records records = {};
};

} // namespace queen::actors
