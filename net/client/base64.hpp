// Base64 with padding (RFC 4648, section 4).

#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace queen::client {

std::string encode_base64(std::string_view bytes);
/// Nothing if `text` is not base64. The padding may be left out.
std::optional<std::string> decode_base64(std::string_view text);

} // namespace queen::client
