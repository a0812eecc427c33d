#include "net/sdk/cpp/json_checks.hpp"

#include "config/json/json_reader.hpp"
#include "config/json/json_text.hpp"

#include <rapidjson/prettywriter.h>
#include <rapidjson/stringbuffer.h>

#include <fmt/format.h>

#include <charconv>
#include <vector>

namespace queen::client {

namespace {

constexpr char number_marker = '\xff'; // never occurs in UTF-8
constexpr size_t depth_max = 10000;    // the writer recurses per level

/// Whether RapidJSON would print the same digits again.
bool round_trips(double number, std::string_view text) {
  char printed[32];
  auto end = rapidjson::internal::dtoa(number, printed);
  return std::string_view{printed, static_cast<size_t>(end - printed)} == text;
}

bool add_string(json& document, std::string_view text) {
  return document.String(text.data(),
                         static_cast<rapidjson::SizeType>(text.size()), true);
}

/// Preserves the digits.
bool add_number(json& document, std::string_view digits) {
  auto begin = digits.data();
  auto end = begin + digits.size();
  int64_t integer = 0;
  if (auto parsed = std::from_chars(begin, end, integer);
      parsed.ec == std::errc{} && parsed.ptr == end && digits != "-0")
    return document.Int64(integer);
  uint64_t large = 0;
  if (auto parsed = std::from_chars(begin, end, large);
      parsed.ec == std::errc{} && parsed.ptr == end)
    return document.Uint64(large);
  double real = 0;
  if (auto parsed = std::from_chars(begin, end, real);
      parsed.ec == std::errc{} && round_trips(real, digits))
    return document.Double(real);
  return add_string(document, std::string{number_marker}.append(digits));
}

bool add_scalar(json& document, std::string_view token) {
  if (token == "null")
    return document.Null();
  if (token == "true" || token == "false")
    return document.Bool(token == "true");
  if (token.front() != '"')
    return add_number(document, token);
  const auto contents = token.substr(1, token.size() - 2);
  return !contents.contains('\\')
           ? add_string(document, contents)
           : add_string(document, unescape_lossless(contents));
}

/// Removes the next bracket, name or scalar from the rest of a valid JSON text.
/// Returns "" at the end.
std::string_view take_token(std::string_view& rest) {
  rest.remove_prefix(
    std::min(rest.find_first_not_of(",: \t\r\n"), rest.size()));
  if (rest.empty())
    return {};
  size_t length = 1;
  if (rest.front() == '"') {
    while (rest[length] != '"')
      length += rest[length] == '\\' ? 2 : 1;
    ++length;
  } else if (std::string_view{"[]{}"}.find(rest.front()) == rest.npos) {
    length = std::min(rest.find_first_of(",]} \t\r\n"), rest.size());
  }
  const auto token = rest.substr(0, length);
  rest.remove_prefix(length);
  return token;
}

/// `text` must be valid JSON. Returns false if it is nested too deeply.
bool build_tree(std::string_view text, json& document) {
  // The number of names and values at the root, and in each open container.
  std::vector<rapidjson::SizeType> counts{0};
  for (auto token = take_token(text); !token.empty();
       token = take_token(text)) {
    if (token == "]" || token == "}") {
      token == "]" ? document.EndArray(counts.back())
                   : document.EndObject(counts.back() / 2);
      counts.pop_back();
      continue;
    }
    ++counts.back();
    if (token == "[" || token == "{") {
      if (counts.size() >= depth_max)
        return false;
      token == "[" ? document.StartArray() : document.StartObject();
      counts.push_back(0);
    } else {
      add_scalar(document, token);
    }
  }
  return true;
}

/// Restores marked numbers, and the lone surrogates that `unescape_lossless`
/// has stored like characters.
template <class Writer>
struct exact_writer : Writer {
  using Writer::Writer;
  bool String(const char* text, rapidjson::SizeType length, bool = false) {
    if (length > 0 && text[0] == number_marker)
      return this->RawValue(text + 1, length - 1, rapidjson::kNumberType);
    return Key(text, length);
  }
  bool Key(const char* text, rapidjson::SizeType length, bool = false) {
    if (!has_surrogate({text, length}))
      return Writer::String(text, length);
    const auto literal = quote_lossless({text, length});
    return this->RawValue(literal.data(), literal.size(),
                          rapidjson::kStringType);
  }
};

template <class Writer>
std::string write(const json_value& value) {
  rapidjson::StringBuffer out;
  exact_writer<Writer> writer{out};
  value.Accept(writer);
  return {out.GetString(), out.GetSize()};
}

} // namespace

// The broker's scanner validates the text. RapidJSON's reader would reject some
// payloads that the broker accepts: lone surrogates and very large numbers.
std::optional<json> read_json(std::string_view text, std::string* reason) {
  auto fail = [&](std::string cause) {
    if (reason)
      *reason = std::move(cause);
    return std::nullopt;
  };
  if (text.substr(0, 3) == "\xef\xbb\xbf") // a byte-order mark
    text.remove_prefix(3);
  if (auto nul = text.find('\0'); nul != text.npos)
    return fail(fmt::format("a NUL character (byte {})", nul));
  if (!is_utf8(text))
    return fail("not valid UTF-8");
  const auto scanned =
    json_document::parse_stored(std::make_shared<const std::string>(text), 0);
  if (const auto* invalid = std::get_if<json_error>(&scanned))
    return fail(fmt::format("{} (byte {})", invalid->message, invalid->offset));
  json out;
  bool is_built = false;
  auto generate = [&](json& document) {
    return is_built = build_tree(text, document);
  };
  out.Populate(generate);
  if (!is_built)
    return fail(fmt::format("deeper than {} levels", depth_max));
  return out;
}

bool is_utf8(std::string_view text) {
  return queen::is_utf8(text);
}

bool is_number(const json_value& value) {
  return value.IsNumber() || (value.IsString() && value.GetStringLength() > 0 &&
                              value.GetString()[0] == number_marker);
}

std::string write_json(const json_value& value) {
  return write<rapidjson::Writer<rapidjson::StringBuffer>>(value);
}

std::string write_indented_json(const json_value& value) {
  rapidjson::StringBuffer out;
  exact_writer<rapidjson::PrettyWriter<rapidjson::StringBuffer>> writer{out};
  writer.SetIndent(' ', 2);
  value.Accept(writer);
  return {out.GetString(), out.GetSize()};
}

const json_value* find(const json_value& root, std::string_view dotted_path) {
  auto current = &root;
  while (!dotted_path.empty()) {
    auto dot = dotted_path.find('.');
    auto name = dotted_path.substr(0, dot);
    dotted_path = dot == dotted_path.npos ? std::string_view{}
                                          : dotted_path.substr(dot + 1);
    if (!current->IsObject())
      return nullptr;
    auto member = current->FindMember(
      json_value{rapidjson::StringRef(name.data(), name.size())});
    if (member == current->MemberEnd())
      return nullptr;
    current = &member->value;
  }
  return current->IsNull() ? nullptr : current;
}

std::string text_of(const json_value& value) {
  if (value.IsString() && !is_number(value))
    return {value.GetString(), value.GetStringLength()};
  return write_json(value);
}

std::string text_at(const json_value& root, std::string_view dotted_path) {
  auto found = find(root, dotted_path);
  return found ? text_of(*found) : "";
}

double number_at(const json_value& root, std::string_view dotted_path,
                 double fallback) {
  auto found = find(root, dotted_path);
  if (!found)
    return fallback;
  if (found->IsNumber())
    return found->GetDouble();
  double out = fallback;
  auto text = text_of(*found);
  std::from_chars(text.data(), text.data() + text.size(), out);
  return out;
}

bool flag_at(const json_value& root, std::string_view dotted_path) {
  auto found = find(root, dotted_path);
  return found && found->IsTrue();
}

const json_value& list_at(const json_value& root,
                          std::string_view dotted_path) {
  static const json_value empty_array{rapidjson::kArrayType};
  auto found = find(root, dotted_path);
  return found && found->IsArray() ? *found : empty_array;
}

static json_value text_value(std::string_view text,
                             json::AllocatorType& allocator) {
  // An empty view may have a null pointer, which RapidJSON rejects.
  return json_value{text.empty() ? "" : text.data(),
                    static_cast<rapidjson::SizeType>(text.size()), allocator};
}

void set(json_value& object, std::string_view name, json_value&& value,
         json::AllocatorType& allocator) {
  auto key = text_value(name, allocator);
  auto found = object.FindMember(key);
  if (found != object.MemberEnd())
    found->value = value;
  else
    object.AddMember(key, value, allocator);
}

void set(json_value& object, std::string_view name, std::string_view text,
         json::AllocatorType& allocator) {
  set(object, name, text_value(text, allocator), allocator);
}

json_value copy(const json_value& value, json::AllocatorType& allocator) {
  return json_value{value, allocator};
}

std::string quoted(std::string_view text) {
  if (has_surrogate(text))
    return quote_lossless(text);
  rapidjson::StringBuffer out;
  rapidjson::Writer<rapidjson::StringBuffer> writer{out};
  writer.String(text.empty() ? "" : text.data(),
                static_cast<rapidjson::SizeType>(text.size()));
  return {out.GetString(), out.GetSize()};
}

} // namespace queen::client
