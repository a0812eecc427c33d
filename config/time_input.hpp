// The times and durations that people type, for both queend and queenctl. Pure.

#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace queen::time_input {

using std::chrono::milliseconds;
/// Microseconds since 1970.
using time_us = int64_t;

/// Accepts "10s", "1m30s", "250ms", "2h" and "7d". A bare number is seconds.
std::optional<milliseconds> parse_duration(std::string_view text);

/// A point in time, or the end of the log.
struct time_position {
  bool is_end = false;   // "now", "end", "latest"
  time_us timestamp = 0; // the current time if `is_end`
  std::string iso() const;
};

/// `now`, `end`, `latest`; `beginning`, `earliest`, `start`; "5m ago"; ISO 8601
/// with a zone; a date, which begins at midnight UTC; both also without
/// separators, as in the names of backups; seconds since 1970.
std::optional<time_position> parse_time_position(std::string_view text,
                                                 time_us now);
/// Describes the formats of `parse_time_position` for error messages.
extern const std::string_view accepted_time_formats;

std::optional<time_us> parse_iso8601(std::string_view text);
std::string format_iso8601(time_us timestamp);

} // namespace queen::time_input
