// What is known about the rows of a store: small rows of some tables, and keys
// of any table that a read did not find. The owner reports every change to the
// store. Not thread safe.

#pragma once

#include "persistence/store/buffer/row_cache.hpp"

#include <algorithm>

namespace queen::persistence {

class read_cache {
public:
  read_cache(size_t bytes_max, std::string tables)
    : rows_(bytes_max - absent_share(bytes_max), std::move(tables)),
      absent_(absent_share(bytes_max), std::nullopt) {}

  std::optional<std::string_view> find(const hashed_key& key) const {
    return rows_.find(key);
  }
  bool is_absent(const hashed_key& key) const {
    return absent_.find(key).has_value();
  }

  void put(const hashed_key& key, std::string_view value) {
    absent_.erase(key);
    rows_.put(key, value);
  }
  /// For a key that `find` does not have.
  void mark_absent(const hashed_key& key) { absent_.put(key, ""); }
  /// Most erased keys are never read again, so this marks none as absent.
  void erase(const hashed_key& key) { rows_.erase(key); }
  void erase_range(std::string_view begin, std::string_view end) {
    rows_.erase_range(begin, end);
  }
  /// Makes the key unknown.
  void invalidate(const hashed_key& key) {
    rows_.erase(key);
    absent_.erase(key);
  }
  void clear() {
    rows_.clear();
    absent_.clear();
  }

private:
  // An absent key is needed only from a pop or a vote until its entry applies.
  static size_t absent_share(size_t bytes) {
    return std::min<size_t>(bytes / 8, 1 << 20);
  }

  row_cache rows_, absent_;
};

} // namespace queen::persistence
