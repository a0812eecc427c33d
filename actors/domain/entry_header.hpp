// The start of an encoded log entry, which can be read without its effects.
// From level 10, a leader whose cluster clock differs from the wall clock adds
// the offset there, for a restore to a time.
// Pure; defined in effect_codec.cpp.

#pragma once

#include "actors/domain/effects.hpp"

namespace queen::domain {

struct entry_header {
  static constexpr format_level clock_offset_level = 10;

  format_level level = first_level;
  time_us stamp = 0;
  int64_t clock_offset_us = 0; // the cluster clock minus the wall clock
};

/// An offset of zero takes no space. Below its level, the offset is omitted.
std::string encode_with_offset(const log_entry& entry, int64_t clock_offset_us);
/// Errors: damaged.
result<entry_header> decode_entry_header(std::string_view bytes);

} // namespace queen::domain
