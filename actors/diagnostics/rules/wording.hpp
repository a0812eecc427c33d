// Formats the times and names that appear in findings.

#pragma once

#include "actors/domain/rows.hpp"

#include <string>

namespace queen::actors::diagnostics {

inline constexpr domain::time_us second = 1'000'000, minute = 60 * second,
                                 day = 1440 * minute;

/// `2026-07-30 11:02:44 UTC`
std::string format_time(domain::time_us time);

/// `90 minutes`, `3 hours` or `2 days`
std::string format_age(domain::time_us from, domain::time_us now);

/// Percent-encodes a name for use in a URL path.
std::string path_segment(std::string_view name);

std::string json_string(const std::string& text);

/// The first 1,024 bytes, without splitting a character.
std::string excerpt(std::string_view text);

std::string group_label(std::string_view group);

} // namespace queen::actors::diagnostics
