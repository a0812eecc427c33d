#include "net/ctl/encoding.hpp"

#include "net/ctl/arguments.hpp"
#include "net/sdk/cpp/json.hpp"

#include <rapidjson/encodings.h>
#include <rapidjson/stringbuffer.h>

namespace queen::ctl {

bool is_utf16(std::string_view bytes) {
  return bytes.starts_with("\xff\xfe") || bytes.starts_with("\xfe\xff");
}

std::string decode_text(std::string bytes, const std::string& name) {
  if (bytes.starts_with("\xef\xbb\xbf"))
    return bytes.substr(3);
  if (!is_utf16(bytes))
    return bytes;
  auto malformed = [&] {
    return command_error{exit_code::usage_error,
                         name + " is not valid UTF-16; save it as UTF-8"};
  };
  size_t high_byte = bytes[0] == '\xff' ? 1 : 0;
  size_t position = 2;
  auto next_unit = [&] {
    if (position + 2 > bytes.size())
      throw malformed();
    unsigned high = static_cast<unsigned char>(bytes[position + high_byte]);
    unsigned low = static_cast<unsigned char>(bytes[position + 1 - high_byte]);
    position += 2;
    return (high << 8U) | low;
  };
  rapidjson::StringBuffer utf8;
  while (position < bytes.size()) {
    auto code = next_unit();
    if (code >= 0xd800 && code < 0xe000) {
      auto second = next_unit();
      if (code >= 0xdc00 || second < 0xdc00 || second >= 0xe000)
        throw malformed();
      code = 0x10000 + ((code - 0xd800) << 10U) + (second - 0xdc00);
    }
    rapidjson::UTF8<>::Encode(utf8, code);
  }
  return {utf8.GetString(), utf8.GetSize()};
}

} // namespace queen::ctl
