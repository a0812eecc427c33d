// Generated transaction ids, which the broker and the relay must recognize
// alike.

#pragma once

#include <string_view>

namespace queen {

/// Whether the id may match a pattern of docs/design/identity.md.
inline bool resembles_identity(std::string_view id) {
  return id.ends_with("6f626f78") ||
         (id.size() == 36 && id.substr(19, 3) == "b5e") ||
         (id.ends_with('Z') && id.contains('@'));
}

/// The part of a job's name that each execution of its step generates alike.
/// Empty if no step has named the job.
inline std::string_view step_identity(std::string_view name) {
  const auto id = name.substr(name.rfind('/') + 1);
  return id.size() == 36 && id.substr(19, 3) == "b5e" ? id.substr(10)
                                                      : std::string_view{};
}

} // namespace queen
