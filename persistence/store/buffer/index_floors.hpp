// Remembers where the live rows of time-ordered indexes begin. Such an index is
// consumed from the front, so its front is a run of tombstones that every scan
// would step over again until a compaction removes them. Not thread safe.

#pragma once

#include <bitset>
#include <map>
#include <string>
#include <string_view>

namespace queen::persistence {

class index_floors {
public:
  /// Above this many indexes all floors are dropped and learned again.
  static constexpr size_t indexes_max = 65536;

  /// A key below which the index has no row. `prefix` must not be empty, and no
  /// index's prefix may begin with that of another.
  std::string floor(std::string_view prefix) const;
  /// The index has no row below `key`.
  void raise(std::string_view prefix, std::string_view key);
  /// Call for every key that is written to the store.
  void on_put(std::string_view key);
  void clear() { floors_.clear(); }

private:
  std::map<std::string, std::string, std::less<>> floors_; // by prefix
  std::bitset<256> first_bytes_; // spares most keys the lookup
};

} // namespace queen::persistence
