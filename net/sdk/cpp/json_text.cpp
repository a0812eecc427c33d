#include "net/sdk/cpp/json_text.hpp"

#include "net/sdk/cpp/json_checks.hpp"

#include <rapidjson/stringbuffer.h>

#include <charconv>

namespace queen::client {

namespace {

constexpr std::string_view json_space = " \t\r\n";

void skip_space(std::string_view& rest) {
  rest.remove_prefix(std::min(rest.find_first_not_of(json_space), rest.size()));
}

bool consume(std::string_view& rest, std::string_view token) {
  if (!rest.starts_with(token))
    return false;
  rest.remove_prefix(token.size());
  return true;
}

bool consume_digits(std::string_view& rest) {
  auto count = std::min(rest.find_first_not_of("0123456789"), rest.size());
  rest.remove_prefix(count);
  return count > 0;
}

/// The four hexadecimal digits of a \u escape.
std::optional<unsigned> consume_code_unit(std::string_view& rest) {
  unsigned code = 0;
  if (rest.size() < 4 ||
      std::from_chars(rest.data(), rest.data() + 4, code, 16).ptr !=
        rest.data() + 4)
    return std::nullopt;
  rest.remove_prefix(4);
  return code;
}

constexpr std::string_view escape_letters = "\"\\/bfnrt";
constexpr std::string_view escape_values = "\"\\/\b\f\n\r\t";

bool consume_string(std::string_view& rest) {
  if (!consume(rest, "\""))
    return false;
  while (!rest.empty()) {
    auto byte = static_cast<unsigned char>(rest.front());
    rest.remove_prefix(1);
    if (byte == '"' || byte < 0x20)
      return byte == '"';
    if (byte != '\\')
      continue;
    if (!rest.empty() && escape_letters.find(rest.front()) != rest.npos)
      rest.remove_prefix(1);
    else if (!consume(rest, "u") || !consume_code_unit(rest))
      return false;
  }
  return false;
}

bool consume_scalar(std::string_view& rest) {
  if (rest.starts_with('"'))
    return consume_string(rest);
  if (consume(rest, "true") || consume(rest, "false") || consume(rest, "null"))
    return true;
  consume(rest, "-");
  if (!consume(rest, "0") && !consume_digits(rest))
    return false;
  if (consume(rest, ".") && !consume_digits(rest))
    return false;
  if (!consume(rest, "e") && !consume(rest, "E"))
    return true;
  if (!consume(rest, "+"))
    consume(rest, "-");
  return consume_digits(rest);
}

bool consume_token(std::string_view& rest, char token) {
  skip_space(rest);
  return consume(rest, {&token, 1});
}

/// Removes one value from the front of `rest`; false if it is malformed.
bool consume_value(std::string_view& rest) {
  std::string closers; // of the open arrays and objects
  for (;;) {
    skip_space(rest);
    if (closers.ends_with('}') &&
        !(consume_string(rest) && consume_token(rest, ':')))
      return false;
    char closer = consume_token(rest, '{')   ? '}'
                  : consume_token(rest, '[') ? ']'
                                             : '\0';
    if (closer == '\0' && !consume_scalar(rest))
      return false;
    if (closer != '\0' && !consume_token(rest, closer)) {
      closers += closer;
      continue;
    }
    while (!closers.empty() && consume_token(rest, closers.back()))
      closers.pop_back();
    if (closers.empty())
      return true;
    if (!consume_token(rest, ','))
      return false;
  }
}

/// The next name, member value or element, and the separator after it. Absent
/// at the closing bracket.
json_view next_item(std::string_view& rest) {
  auto start = rest;
  if (!consume_value(rest))
    return {};
  json_view item{start.substr(0, start.size() - rest.size())};
  if (!consume_token(rest, ','))
    consume_token(rest, ':');
  return item;
}

} // namespace

bool is_json(std::string_view text) {
  return is_utf8(text) && consume_value(text) &&
         text.find_first_not_of(json_space) == text.npos;
}

json_view::json_view(std::string_view text) {
  skip_space(text);
  text_ = text.substr(0, text.find_last_not_of(json_space) + 1);
}

json_view json_view::operator[](std::string_view name) const {
  if (!is_object())
    return {};
  auto rest = text_.substr(1);
  for (auto key = next_item(rest); !key.is_absent(); key = next_item(rest))
    if (auto value = next_item(rest); key.string() == name)
      return value;
  return {};
}

std::vector<std::pair<std::string, json_view>> json_view::members() const {
  std::vector<std::pair<std::string, json_view>> all;
  auto rest = is_object() ? text_.substr(1) : "";
  for (auto key = next_item(rest); !key.is_absent(); key = next_item(rest))
    all.emplace_back(key.string(), next_item(rest));
  return all;
}

std::vector<json_view> json_view::elements() const {
  std::vector<json_view> all;
  auto rest = is_array() ? text_.substr(1) : "";
  for (auto item = next_item(rest); !item.is_absent(); item = next_item(rest))
    all.push_back(item);
  return all;
}

std::string json_view::string() const {
  if (!text_.starts_with('"'))
    return is_null() ? "" : std::string{text_};
  auto rest = text_.substr(1, text_.size() - 2);
  std::string decoded;
  for (size_t escape = 0; (escape = rest.find('\\')) != rest.npos;) {
    decoded += rest.substr(0, escape);
    auto letter = rest.at(escape + 1);
    rest.remove_prefix(escape + 2);
    if (letter != 'u') {
      decoded += escape_values.at(escape_letters.find(letter));
      continue;
    }
    constexpr unsigned replacement = 0xfffd; // for a lone surrogate
    auto code = consume_code_unit(rest).value_or(replacement);
    if (auto after = rest;
        code >= 0xd800 && code < 0xdc00 && consume(after, "\\u"))
      if (auto low = consume_code_unit(after).value_or(0);
          low >= 0xdc00 && low < 0xe000) {
        code = 0x10000 + ((code - 0xd800) << 10U) + (low - 0xdc00);
        rest = after;
      }
    rapidjson::StringBuffer utf8;
    rapidjson::UTF8<>::Encode(
      utf8, code >= 0xd800 && code < 0xe000 ? replacement : code);
    decoded.append(utf8.GetString(), utf8.GetSize());
  }
  return decoded.append(rest);
}

std::optional<int64_t> json_view::integer() const {
  int64_t value = 0;
  auto end = text_.data() + text_.size();
  auto parsed = std::from_chars(text_.data(), end, value);
  if (parsed.ec != std::errc{} || parsed.ptr != end)
    return std::nullopt;
  return value;
}

} // namespace queen::client
