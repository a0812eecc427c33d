// Which keys a store holds of a table whose rows come and go within moments, as
// those of leases. The erasure of a row that never reached the store need not
// reach it either: there it would be a tombstone, which costs as much to write
// as a row, and which scans step over until a compaction.

#pragma once

#include "persistence/store.hpp"

#include <boost/unordered/unordered_flat_set.hpp>

namespace queen::persistence {

class short_lived_keys {
public:
  /// Past so many it knows nothing, and every erasure is needed.
  static constexpr size_t keys_max = 16384;

  /// `table`: the first byte of the keys; none: there is no such table.
  explicit short_lived_keys(std::optional<char> table) : table_(table) {}

  /// Before each batch. Reads the keys where it does not know them, now and
  /// then.
  void look_at(const store& holder);
  /// Before a write: false, the store is the same without this one.
  bool admit(const write_batch::operation& what);
  /// After a write that has succeeded.
  void written(const write_batch::operation& what);
  /// The store has other rows now.
  void forget();

private:
  bool follows(const write_batch::operation& what) const {
    return known_ && what.key.starts_with(*table_);
  }
  void add(std::string_view key);

  std::optional<char> table_;
  bool known_ = false; // the store has no key of the table beside `keys_`
  boost::unordered_flat_set<std::string, std::hash<std::string>> keys_;
  unsigned batches_until_look_ = 0;
};

} // namespace queen::persistence
