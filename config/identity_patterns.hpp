// Generated transaction ids, which the broker and the relay must recognize
// alike.

#pragma once

#include <string_view>

namespace queen {

/// Whether the id may match a pattern of docs/design/identity.md.
inline bool resembles_identity(std::string_view id) {
  return id.ends_with("6f626f78") ||
         (id.size() == 36 && id.substr(19, 3) == "b5e") ||
         (id.ends_with('Z') && id.find('@') != id.npos);
}

} // namespace queen
