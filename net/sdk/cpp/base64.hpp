// Base64 with padding (RFC 4648, section 4).

#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace queen::client {

std::string encode_base64(std::string_view bytes);
/// Returns nullopt if `text` is not base64. Padding is optional.
std::optional<std::string> decode_base64(std::string_view text);

} // namespace queen::client
