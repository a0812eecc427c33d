// Reads fields of the JSON values that SDKs and relays keep in the KV store.
// Any client may write those keys, so a field can be absent or of another type.

#pragma once

#include "actors/domain/rows.hpp"

#include <optional>
#include <string>
#include <vector>

namespace queen::actors::diagnostics {

using field_path = std::vector<std::string>;

/// At most 1,024 bytes. Empty unless the field is a string.
std::string text_field(const domain::kv_row& row, const field_path& path);
/// None unless the field is a number from 0 to 10^12.
std::optional<double> number_field(const domain::kv_row& row,
                                   const field_path& path);
/// None unless the field is a time in whole milliseconds since 1970.
std::optional<domain::time_us> time_field(const domain::kv_row& row,
                                          const field_path& path);
/// Whether the field is present, and neither null nor false.
bool is_set(const domain::kv_row& row, const field_path& path);
/// The names of the object's members that have a member `name` themselves.
std::vector<std::string> members_with(const domain::kv_row& row,
                                      const field_path& path,
                                      std::string_view name);

inline bool is_live(const domain::kv_row& row, domain::time_us now) {
  return row.expires_at == 0 || row.expires_at > now;
}

} // namespace queen::actors::diagnostics
