// The newest put or point deletion of each key. A write costs one hash
// insertion and no allocation of its own. Keys are sorted only when a reader
// needs them in order, and only within the tables (first bytes) that it reads.
// Not thread safe.

#pragma once

#include "persistence/store/buffer/hashed_key.hpp"
#include "persistence/store/row_change.hpp"

#include <boost/unordered/unordered_flat_set.hpp>

#include <array>
#include <deque>
#include <map>
#include <optional>
#include <vector>

namespace queen::persistence {

/// Followed by its key and its first value, so that they share cache lines.
struct buffered_row {
  hashed_key key;
  std::string_view value = {};
  const std::shared_ptr<const void>* owner = nullptr; // null: the table
  bool erased = false;

  /// Independent of the table. Empty if the row is erased.
  std::optional<shared_row> share() const;
};

class row_table {
public:
  using row_list = std::vector<const buffered_row*>;

  explicit row_table(size_t expected_rows = 0) : by_key_(expected_rows) {}

  /// Copies the bytes that `change` does not own.
  void write(row_change&& change);
  /// Null if the key was not written.
  const buffered_row* find(const hashed_key& key) const;
  bool empty() const { return by_key_.empty(); }
  /// Keeps a little memory for the next rows.
  void clear();
  /// Its memory, including that of overwritten values.
  size_t bytes() const { return bytes_; }
  row_list sorted() const;
  /// The first rows in [lower, upper); an empty `upper` means no bound. May run
  /// concurrently with the const members.
  row_list range(std::string_view lower, std::string_view upper,
                 size_t limit = SIZE_MAX);

private:
  struct table {
    row_list rows; // in insertion order
    std::map<std::string_view, const buffered_row*>
      ordered; // a prefix of `rows`
  };

  struct key_traits {
    using is_transparent = void;
    using is_avalanching = void;
    size_t operator()(const hashed_key& key) const { return key.hash; }
    size_t operator()(const buffered_row* row) const { return row->key.hash; }
    bool operator()(const buffered_row* a, const buffered_row* b) const {
      return a == b;
    }
    bool operator()(const hashed_key& key, const buffered_row* row) const {
      return key.bytes == row->key.bytes;
    }
  };

  buffered_row& add(const hashed_key& key);

  byte_arena arena_;
  std::deque<std::shared_ptr<const void>> owners_; // stable addresses
  boost::unordered_flat_set<buffered_row*, key_traits, key_traits> by_key_;
  std::map<uint8_t, table> tables_;
  std::array<table*, 256> by_first_byte_ = {};
  size_t bytes_ = 0;
};

} // namespace queen::persistence
