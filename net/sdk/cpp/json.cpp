#include "net/sdk/cpp/json_checks.hpp"

#include <rapidjson/error/en.h>
#include <rapidjson/memorystream.h>
#include <rapidjson/prettywriter.h>
#include <rapidjson/reader.h>
#include <rapidjson/stringbuffer.h>

#include <fmt/format.h>

#include <charconv>

namespace queen::client {

namespace {

constexpr char number_marker = '\xff'; // never occurs in UTF-8
constexpr int depth_max = 10000;       // the writer recurses per level

/// Whether RapidJSON would print the same digits again.
bool round_trips(double number, std::string_view text) {
  char printed[32];
  auto end = rapidjson::internal::dtoa(number, printed);
  return std::string_view{printed, static_cast<size_t>(end - printed)} == text;
}

/// Forwards SAX events to the document and preserves the digits of numbers.
struct exact_number_handler
  : rapidjson::BaseReaderHandler<rapidjson::UTF8<>, exact_number_handler> {
  json& document;
  int depth = 0;
  explicit exact_number_handler(json& out) : document(out) {}

  bool Null() { return document.Null(); }
  bool Bool(bool value) { return document.Bool(value); }
  bool String(const char* text, rapidjson::SizeType length, bool) {
    return document.String(text, length, true);
  }
  bool Key(const char* text, rapidjson::SizeType length, bool) {
    return document.Key(text, length, true);
  }
  bool StartObject() { return ++depth < depth_max && document.StartObject(); }
  bool StartArray() { return ++depth < depth_max && document.StartArray(); }
  bool EndObject(rapidjson::SizeType count) {
    --depth;
    return document.EndObject(count);
  }
  bool EndArray(rapidjson::SizeType count) {
    --depth;
    return document.EndArray(count);
  }
  bool RawNumber(const char* text, rapidjson::SizeType length, bool) {
    std::string_view digits{text, length};
    auto end = text + length;
    int64_t integer = 0;
    if (auto parsed = std::from_chars(text, end, integer);
        parsed.ec == std::errc{} && parsed.ptr == end && digits != "-0")
      return document.Int64(integer);
    uint64_t large = 0;
    if (auto parsed = std::from_chars(text, end, large);
        parsed.ec == std::errc{} && parsed.ptr == end)
      return document.Uint64(large);
    double real = 0;
    if (auto parsed = std::from_chars(text, end, real);
        parsed.ec == std::errc{} && round_trips(real, digits))
      return document.Double(real);
    std::string marked{number_marker};
    marked += digits;
    return document.String(
      marked.data(), static_cast<rapidjson::SizeType>(marked.size()), true);
  }
};

template <class Writer>
struct exact_writer : Writer {
  using Writer::Writer;
  bool String(const char* text, rapidjson::SizeType length, bool copy = false) {
    if (length > 0 && text[0] == number_marker)
      return this->RawValue(text + 1, length - 1, rapidjson::kNumberType);
    return Writer::String(text, length, copy);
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

static std::optional<json> parse_document(std::string_view text,
                                          rapidjson::ParseErrorCode& error_code,
                                          std::string* reason) {
  json out;
  rapidjson::ParseResult status;
  bool too_deep = false;
  auto generate = [&](json& document) {
    rapidjson::MemoryStream bytes{text.data(), text.size()};
    rapidjson::EncodedInputStream<rapidjson::UTF8<>, rapidjson::MemoryStream>
      in{bytes};
    exact_number_handler handler{document};
    rapidjson::Reader reader;
    constexpr unsigned flags =
      rapidjson::kParseNumbersAsStringsFlag | rapidjson::kParseIterativeFlag;
    status = reader.Parse<flags>(in, handler);
    too_deep = handler.depth >= depth_max;
    return !status.IsError();
  };
  out.Populate(generate);
  if (!status.IsError())
    return out;
  error_code = status.Code();
  if (reason)
    *reason = too_deep ? fmt::format("deeper than {} levels", depth_max)
                       : fmt::format("{} (byte {})",
                                     rapidjson::GetParseError_En(status.Code()),
                                     status.Offset());
  return std::nullopt;
}

/// RapidJSON rejects numbers beyond the range of a double even when it parses
/// them as strings. Rewrites them as marked strings, as `exact_number_handler`
/// would store them.
static std::string quote_large_numbers(std::string_view text) {
  constexpr std::string_view number_characters = "+-.eE0123456789";
  std::string out;
  bool in_string = false;
  for (size_t i = 0; i < text.size(); ++i) {
    if (in_string || (text[i] != '-' && (text[i] < '0' || text[i] > '9'))) {
      if (text[i] == '"')
        in_string = !in_string;
      out += text[i];
      if (in_string && text[i] == '\\' && i + 1 < text.size())
        out += text[++i];
      continue;
    }
    auto end =
      std::min(text.find_first_not_of(number_characters, i), text.size());
    auto number = text.substr(i, end - i);
    auto exponent = number.find_first_of("eE");
    // It is a valid number if it parses with a small exponent.
    auto error_code = rapidjson::kParseErrorNone;
    bool large =
      exponent != number.npos && exponent + 2 < number.size() &&
      number.find_first_not_of("0123456789", exponent + 2) == number.npos &&
      !parse_document(number, error_code, nullptr) &&
      error_code == rapidjson::kParseErrorNumberTooBig &&
      parse_document(std::string{number.substr(0, exponent)} + "e1", error_code,
                     nullptr);
    if (large)
      out.append("\"").append(1, number_marker).append(number).append("\"");
    else
      out += number;
    i = end - 1;
  }
  return out;
}

std::optional<json> read_json(std::string_view text, std::string* reason) {
  if (text.substr(0, 3) == "\xef\xbb\xbf") // a byte-order mark
    text.remove_prefix(3);
  // RapidJSON would treat a NUL as the end of input and drop the rest.
  if (auto nul = text.find('\0'); nul != text.npos) {
    if (reason)
      *reason = fmt::format("a NUL character (byte {})", nul);
    return std::nullopt;
  }
  if (!is_utf8(text)) {
    if (reason)
      *reason = "not valid UTF-8";
    return std::nullopt;
  }
  auto error_code = rapidjson::kParseErrorNone;
  auto out = parse_document(text, error_code, reason);
  if (!out && error_code == rapidjson::kParseErrorNumberTooBig)
    out = parse_document(quote_large_numbers(text), error_code, reason);
  return out;
}

bool is_utf8(std::string_view text) {
  rapidjson::MemoryStream in{text.data(), text.size()};
  unsigned code = 0;
  while (in.Tell() < text.size())
    if (!rapidjson::UTF8<>::Decode(in, &code))
      return false;
  return true;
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
  rapidjson::StringBuffer out;
  rapidjson::Writer<rapidjson::StringBuffer> writer{out};
  writer.String(text.empty() ? "" : text.data(),
                static_cast<rapidjson::SizeType>(text.size()));
  return {out.GetString(), out.GetSize()};
}

} // namespace queen::client
