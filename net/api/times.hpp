// Lenient parsing of times in requests.

#pragma once

#include "actors/domain/ids.hpp"

#include <string>
#include <string_view>

namespace queen::net {

struct parsed_time {
  domain::time_us at = 0;
  std::string problem; // empty on success; otherwise completes a sentence that
                       // starts with the field name
};

/// Parses ISO 8601 with a zone. Also accepts a space instead of `T`, missing
/// seconds, an offset without minutes, and a space for a `+` that a URL did not
/// encode.
parsed_time read_time(std::string_view text);

/// Converts milliseconds since 1970. Rejects numbers that are plausible only as
/// seconds or microseconds.
parsed_time read_milliseconds(int64_t number);

} // namespace queen::net
