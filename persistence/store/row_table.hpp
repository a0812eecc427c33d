// The newest put or point deletion of each key. A write costs one hash
// insertion and no allocation of its own. Keys are sorted only when a reader
// needs them in order, and only within the tables (first bytes) that it reads.
// Not thread safe.

#pragma once

#include "persistence/store/row_change.hpp"

#include <boost/container/flat_map.hpp>
#include <boost/unordered/unordered_flat_map.hpp>

#include <deque>
#include <map>
#include <vector>

namespace queen::persistence {

class row_table {
public:
  using row_list = std::vector<const row_change*>;

  explicit row_table(size_t expected_rows = 0) : by_key_(expected_rows) {}

  /// Copies the bytes that `change` does not own.
  void write(row_change change);
  /// Null if the key was not written.
  const row_change* find(std::string_view key) const;
  bool empty() const { return rows_.empty(); }
  /// Its memory, including that of overwritten values.
  size_t bytes() const { return bytes_; }
  row_list sorted() const;
  /// The first rows in [lower, upper); an empty `upper` means no bound. May run
  /// concurrently with the const members.
  row_list range(std::string_view lower, std::string_view upper,
                 size_t limit = SIZE_MAX);

private:
  struct table {
    row_list rows;                                         // in insertion order
    std::map<std::string_view, const row_change*> ordered; // a prefix of `rows`
  };

  byte_arena arena_;
  std::deque<row_change> rows_; // stable addresses
  boost::unordered_flat_map<std::string_view, row_change*,
                            std::hash<std::string_view>>
    by_key_;
  boost::container::flat_map<uint8_t, table> tables_;
  size_t bytes_ = 0;
};

} // namespace queen::persistence
