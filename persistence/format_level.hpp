// A single number versions everything that is stored or sent between nodes: log
// entries, rows, snapshots and messages. The encoding of a level never changes;
// later levels add fields and kinds. Old data therefore always opens, and nodes
// of two versions can run side by side. Each Raft group has its own level,
// which is never lowered.

#pragma once

#include <cstdint>

namespace queen {

using format_level = uint8_t;

inline constexpr format_level first_level = 1;
/// The level of the previous release. A Raft group serves no client below it.
inline constexpr format_level serving_level = 10;
/// The highest level that this version can read and write. A new cluster starts
/// at it, and an upgraded one reaches it by `queenctl cluster format`.
inline constexpr format_level newest_level = 11;

/// The oldest queend that reads `level`, which must not exceed `newest_level`.
constexpr const char* version_reading(format_level level) {
  constexpr const char* versions[] = {
    "0.1.0", "0.1.0",  "0.2.0",  "0.3.0", // 0-3
    "0.4.0", "0.5.0",  "0.6.0",  "0.8.0", // 4-7
    "0.9.0", "0.10.0", "0.11.0", "0.12.0"};
  return versions[level];
}

} // namespace queen
