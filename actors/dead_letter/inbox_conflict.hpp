// Recognizes the dead letter of an inbox conflict, whose replay tells the inbox
// to apply the message.

#pragma once

#include <string_view>

namespace queen::actors::queries {

/// All SDKs use this text, which a handler's own error may precede.
inline bool is_inbox_conflict(std::string_view error_text) {
  return error_text.contains("inbox conflict: an earlier step ran again");
}

} // namespace queen::actors::queries
