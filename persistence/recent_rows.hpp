// The newest version of each of some thousand rows. Who writes pays for a hash
// only; the order of the keys is made by who needs it.

#pragma once

#include "persistence/store.hpp"

#include <boost/unordered/unordered_flat_map.hpp>

#include <deque>
#include <set>
#include <vector>

namespace queen::persistence {

class recent_rows {
public:
  /// A put, or the erasure of one key.
  using row = write_batch::operation;

  recent_rows() = default;
  recent_rows(const recent_rows&) = delete;
  void swap(recent_rows& other);

  void write(row&& next);
  /// Null: it is not here.
  const row* find(std::string_view key) const;
  bool empty() const { return rows_.empty(); }
  std::vector<const row*> in_order() const;
  /// Whether a key is in [lower, upper); an empty `upper` is no bound. It may
  /// run beside the const members.
  bool meets(std::string_view lower, std::string_view upper);

private:
  std::deque<row> rows_; // they never move, so their keys can be looked at
  boost::unordered_flat_map<std::string_view, row*, std::hash<std::string_view>>
    by_key_;
  std::set<std::string_view> ordered_; // the keys of the first so many rows
};

} // namespace queen::persistence
