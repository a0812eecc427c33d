#include "config/json/json_text.hpp"

#include "config/json/json_plain.hpp"

#include <cstdint>

#include <fmt/format.h>

namespace queen {

namespace {

void append_utf8(std::string& out, uint32_t c) {
  if (c < 0x80) {
    out += static_cast<char>(c);
  } else if (c < 0x800) {
    out += static_cast<char>(0xC0 | (c >> 6));
    out += static_cast<char>(0x80 | (c & 0x3F));
  } else if (c < 0x10000) {
    out += static_cast<char>(0xE0 | (c >> 12));
    out += static_cast<char>(0x80 | ((c >> 6) & 0x3F));
    out += static_cast<char>(0x80 | (c & 0x3F));
  } else {
    out += static_cast<char>(0xF0 | (c >> 18));
    out += static_cast<char>(0x80 | ((c >> 12) & 0x3F));
    out += static_cast<char>(0x80 | ((c >> 6) & 0x3F));
    out += static_cast<char>(0x80 | (c & 0x3F));
  }
}

uint32_t hex4(std::string_view raw, size_t offset) {
  uint32_t value = 0;
  for (size_t i = offset; i < offset + 4; ++i)
    value = value * 16 + static_cast<uint32_t>(hex_digit(raw[i]));
  return value;
}

char control_of(char letter) {
  switch (letter) {
  case 'b':
    return '\b';
  case 'f':
    return '\f';
  case 'n':
    return '\n';
  case 'r':
    return '\r';
  case 't':
    return '\t';
  default:
    return letter;
  }
}

/// The surrogate whose three bytes begin the text.
std::optional<uint32_t> leading_surrogate(std::string_view text) {
  auto byte = [&](size_t position) -> uint32_t {
    return static_cast<unsigned char>(text[position]);
  };
  if (text.size() < 3 || byte(0) != 0xED || (byte(1) & 0xE0) != 0xA0 ||
      (byte(2) & 0xC0) != 0x80)
    return std::nullopt;
  return 0xD000 | (byte(1) & 0x3F) << 6 | (byte(2) & 0x3F);
}

/// Returns false if there was a lone surrogate.
bool decode_escapes(std::string_view raw, std::string& out,
                    bool keep_surrogates = false) {
  bool valid = true;
  out.reserve(raw.size());
  for (size_t i = 0; i < raw.size();) {
    size_t slash = raw.find('\\', i);
    if (slash == std::string_view::npos) {
      out.append(raw.substr(i));
      break;
    }
    out.append(raw.substr(i, slash - i));
    char letter = raw[slash + 1];
    i = slash + 2;
    if (letter != 'u') {
      out += control_of(letter);
      continue;
    }
    uint32_t c = hex4(raw, i);
    i += 4;
    bool high = c >= 0xD800 && c < 0xDC00;
    if (high && raw.substr(i, 2) == "\\u") {
      uint32_t low = hex4(raw, i + 2);
      if (low >= 0xDC00 && low < 0xE000) {
        c = 0x10000 + ((c - 0xD800) << 10) + (low - 0xDC00);
        i += 6;
      }
    }
    if (c >= 0xD800 && c < 0xE000) {
      valid = false;
      c = keep_surrogates ? c : 0xFFFD;
    }
    append_utf8(out, c);
  }
  return valid;
}

} // namespace

size_t utf8_length(const char* cursor, const char* end) {
  auto byte = [&](int i) {
    return cursor + i < end ? static_cast<unsigned char>(cursor[i]) : 0u;
  };
  auto is_continuation = [&](int i) { return (byte(i) & 0xC0) == 0x80; };
  unsigned lead = byte(0);
  if (lead < 0x80)
    return 1;
  if (lead < 0xC2)
    return 0;
  if (lead < 0xE0)
    return is_continuation(1) ? 2 : 0;
  if (lead < 0xF0) {
    bool overlong = lead == 0xE0 && byte(1) < 0xA0;
    bool surrogate = lead == 0xED && byte(1) >= 0xA0;
    return is_continuation(1) && is_continuation(2) && !overlong && !surrogate
             ? 3
             : 0;
  }
  if (lead > 0xF4)
    return 0;
  bool overlong = lead == 0xF0 && byte(1) < 0x90;
  bool out_of_range = lead == 0xF4 && byte(1) >= 0x90;
  return is_continuation(1) && is_continuation(2) && is_continuation(3) &&
             !overlong && !out_of_range
           ? 4
           : 0;
}

bool equals_ignore_case(std::string_view text, std::string_view word) {
  if (text.size() != word.size())
    return false;
  for (size_t i = 0; i < text.size(); ++i)
    if ((text[i] >= 'A' && text[i] <= 'Z' ? text[i] + 32 : text[i]) != word[i])
      return false;
  return true;
}

int hex_digit(char c) {
  if (c >= '0' && c <= '9')
    return c - '0';
  if (c >= 'a' && c <= 'f')
    return c - 'a' + 10;
  if (c >= 'A' && c <= 'F')
    return c - 'A' + 10;
  return -1;
}

std::optional<std::string> unescape(std::string_view raw) {
  std::string out;
  if (!decode_escapes(raw, out))
    return std::nullopt;
  return out;
}

std::string unescape_lenient(std::string_view raw) {
  std::string out;
  decode_escapes(raw, out);
  return out;
}

std::string unescape_lossless(std::string_view raw) {
  std::string out;
  decode_escapes(raw, out, true);
  return out;
}

std::string quote_lossless(std::string_view text) {
  constexpr std::string_view special = "\"\\\b\f\n\r\t", letters = "\"\\bfnrt";
  std::string out = "\"";
  for (; !text.empty(); text.remove_prefix(1)) {
    char next = text.front();
    if (auto surrogate = leading_surrogate(text)) {
      out += fmt::format("\\u{:04X}", *surrogate);
      text.remove_prefix(2);
    } else if (auto escape = special.find(next); escape != special.npos) {
      out += {'\\', letters[escape]};
    } else if (static_cast<unsigned char>(next) < ' ') {
      out += fmt::format("\\u{:04X}", static_cast<unsigned>(next));
    } else {
      out += next;
    }
  }
  return out + '"';
}

bool has_surrogate(std::string_view text) {
  for (; !text.empty(); text.remove_prefix(1))
    if (leading_surrogate(text))
      return true;
  return false;
}

void append_quoted(std::string& out, std::string_view text) {
  out += '"';
  const char* cursor = text.data();
  const char* end = cursor + text.size();
  while (cursor < end) {
    const char* start = cursor;
    cursor += plain_prefix(cursor, end);
    while (cursor < end && static_cast<unsigned char>(*cursor) >= 0x80) {
      const size_t length = utf8_length(cursor, end);
      if (length == 0)
        break;
      cursor += length;
    }
    out.append(start, cursor);
    if (cursor == end)
      break;
    // One stored name that is not UTF-8 must not invalidate a whole list.
    if (static_cast<unsigned char>(*cursor) >= 0x80) {
      out += "\uFFFD";
      ++cursor;
      continue;
    }
    if (is_plain(static_cast<unsigned char>(*cursor)))
      continue;
    char c = *cursor++;
    switch (c) {
    case '"':
      out += "\\\"";
      break;
    case '\\':
      out += "\\\\";
      break;
    case '\n':
      out += "\\n";
      break;
    case '\r':
      out += "\\r";
      break;
    case '\t':
      out += "\\t";
      break;
    case '\b':
      out += "\\b";
      break;
    case '\f':
      out += "\\f";
      break;
    default: {
      constexpr char hex[] = "0123456789abcdef";
      out += "\\u00";
      out += hex[(c >> 4) & 15];
      out += hex[c & 15];
    }
    }
  }
  out += '"';
}

bool is_utf8(std::string_view text) {
  const char* cursor = text.data();
  const char* end = cursor + text.size();
  while (cursor < end) {
    size_t length = utf8_length(cursor, end);
    if (length == 0)
      return false;
    cursor += length;
  }
  return true;
}

} // namespace queen
