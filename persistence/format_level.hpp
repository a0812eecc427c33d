// One number stands for everything that is written to disk or sent between
// nodes: log entries, rows, copies of stores, messages. What a level writes
// never changes, so data of any age opens and nodes of two versions work side
// by side; a later level adds fields and kinds. Each raft group has a level,
// which rises when something first needs it and every member reads it, and
// never falls.

#pragma once

#include <cstdint>

namespace queen {

using format_level = uint8_t;

inline constexpr format_level first_level = 1;
/// The highest that this version reads, and may write.
inline constexpr format_level newest_level = 7;

/// The oldest version of queend that reads a level; `level` is one of ours.
constexpr const char* version_reading(format_level level) {
  constexpr const char* versions[] = {"0.1.0", "0.1.0", "0.2.0", "0.3.0",
                                      "0.4.0", "0.5.0", "0.6.0", "0.8.0"};
  return versions[level];
}

} // namespace queen
