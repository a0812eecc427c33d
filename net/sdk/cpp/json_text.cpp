#include "net/sdk/cpp/json_text.hpp"

#include "config/json/json_reader.hpp"
#include "config/json/json_text.hpp"

#include <charconv>

namespace queen::client {

namespace {

constexpr std::string_view json_space = " \t\r\n";

void skip_space(std::string_view& rest) {
  rest.remove_prefix(std::min(rest.find_first_not_of(json_space), rest.size()));
}

/// The next name, member value or element, and the separator after it. Absent
/// at the closing bracket. It only finds the end; `is_json` does the
/// validation.
json_view next_item(std::string_view& rest) {
  size_t depth = 0;
  bool in_string = false;
  for (size_t end = 0; end < rest.size(); ++end) {
    const char byte = rest[end];
    const bool closes = byte == '}' || byte == ']';
    if (in_string || byte == '"') {
      in_string = in_string != (byte == '"');
      end += byte == '\\' ? 1 : 0;
    } else if (byte == '{' || byte == '[') {
      ++depth;
    } else if (depth > 0) {
      depth -= closes ? 1 : 0;
    } else if (closes || byte == ',' || byte == ':') {
      const json_view item{rest.substr(0, end)};
      rest.remove_prefix(closes ? end : end + 1);
      return item;
    }
  }
  return {};
}

} // namespace

bool is_json(std::string_view text) {
  // Unlike a request body, stored text may have any depth.
  return queen::is_utf8(text) &&
         std::holds_alternative<json_document>(json_document::parse_stored(
           std::make_shared<const std::string>(text), 0));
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
  const auto contents = text_.substr(1, text_.size() - 2);
  // The decoder trusts its input, so a malformed escape must not reach it.
  return contents.contains('\\') && queen::is_json(text_)
           ? unescape_lenient(contents)
           : std::string{contents};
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
