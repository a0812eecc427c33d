// Tracks which keys of a short-lived table, such as leases, exist in a store.
// If a row never reached the store, its deletion can be dropped too. That saves
// a tombstone, which costs as much to write as a row and slows down scans until
// it is compacted.

#pragma once

#include "persistence/store/buffer/row_table.hpp"
#include "persistence/store/store.hpp"

#include <boost/unordered/unordered_flat_set.hpp>

namespace queen::persistence {

class short_lived_keys {
public:
  /// Above this many keys tracking stops, and every deletion is written.
  static constexpr size_t keys_max = 16384;

  /// `table` is the first byte of the keys.
  explicit short_lived_keys(char table) : table_(table) {}

  /// Call before each batch. While the keys are unknown, it periodically tries
  /// to load them.
  void refresh(const store& source);
  /// Call before a write. Returns false if writing the row would have no
  /// effect.
  bool admit(const buffered_row& row);
  /// Call after a successful write.
  void written(const buffered_row& row);
  /// Call when the store's contents were replaced.
  void invalidate();

private:
  struct key_hash : std::hash<std::string_view> {
    using is_transparent = void;
  };

  bool tracks(const buffered_row& row) const {
    return known_ && row.key.bytes.starts_with(table_);
  }
  void add(std::string_view key);

  char table_;
  bool known_ = false; // `keys_` includes every stored key of the table
  boost::unordered_flat_set<std::string, key_hash, std::equal_to<>> keys_;
  unsigned batches_until_refresh_ = 0;
};

} // namespace queen::persistence
