#include "net/client/json_checks.hpp"

#include <rapidjson/error/en.h>
#include <rapidjson/memorystream.h>
#include <rapidjson/prettywriter.h>
#include <rapidjson/reader.h>
#include <rapidjson/stringbuffer.h>

#include <fmt/format.h>

#include <charconv>

namespace queen::client {

namespace {

constexpr char number_mark = '\xff'; // in no UTF-8 text
constexpr int depth_max = 10000;     // writing needs the stack for each level

/// Whether RapidJSON would print the same digits again.
bool survives(double number, std::string_view text) {
  char again[32];
  auto end = rapidjson::internal::dtoa(number, again);
  return std::string_view{again, static_cast<size_t>(end - again)} == text;
}

/// Passes everything on to the document; only numbers are looked at.
struct exact : rapidjson::BaseReaderHandler<rapidjson::UTF8<>, exact> {
  json& to;
  int depth = 0;
  explicit exact(json& out) : to(out) {}

  bool Null() { return to.Null(); }
  bool Bool(bool is) { return to.Bool(is); }
  bool String(const char* text, rapidjson::SizeType length, bool) {
    return to.String(text, length, true);
  }
  bool Key(const char* text, rapidjson::SizeType length, bool) {
    return to.Key(text, length, true);
  }
  bool StartObject() { return ++depth < depth_max && to.StartObject(); }
  bool StartArray() { return ++depth < depth_max && to.StartArray(); }
  bool EndObject(rapidjson::SizeType count) {
    --depth;
    return to.EndObject(count);
  }
  bool EndArray(rapidjson::SizeType count) {
    --depth;
    return to.EndArray(count);
  }
  bool RawNumber(const char* text, rapidjson::SizeType length, bool) {
    std::string_view all{text, length};
    auto end = text + length;
    int64_t whole = 0;
    if (auto got = std::from_chars(text, end, whole);
        got.ec == std::errc{} && got.ptr == end && all != "-0")
      return to.Int64(whole);
    uint64_t large = 0;
    if (auto got = std::from_chars(text, end, large);
        got.ec == std::errc{} && got.ptr == end)
      return to.Uint64(large);
    double real = 0;
    if (auto got = std::from_chars(text, end, real);
        got.ec == std::errc{} && survives(real, all))
      return to.Double(real);
    std::string kept{number_mark};
    kept += all;
    return to.String(kept.data(), static_cast<rapidjson::SizeType>(kept.size()),
                     true);
  }
};

template <class Writer>
struct exact_writer : Writer {
  using Writer::Writer;
  bool String(const char* text, rapidjson::SizeType length, bool copy = false) {
    if (length > 0 && text[0] == number_mark)
      return this->RawValue(text + 1, length - 1, rapidjson::kNumberType);
    return Writer::String(text, length, copy);
  }
};

template <class Writer>
std::string write(const json_value& what) {
  rapidjson::StringBuffer out;
  exact_writer<Writer> writer{out};
  what.Accept(writer);
  return {out.GetString(), out.GetSize()};
}

} // namespace

static std::optional<json> read_once(std::string_view text,
                                     rapidjson::ParseErrorCode& wrong,
                                     std::string* why) {
  json out;
  rapidjson::ParseResult read;
  bool too_deep = false;
  auto generate = [&](json& to) {
    rapidjson::MemoryStream bytes{text.data(), text.size()};
    rapidjson::EncodedInputStream<rapidjson::UTF8<>, rapidjson::MemoryStream>
      in{bytes};
    exact handler{to};
    rapidjson::Reader reader;
    constexpr unsigned how =
      rapidjson::kParseNumbersAsStringsFlag | rapidjson::kParseIterativeFlag;
    read = reader.Parse<how>(in, handler);
    too_deep = handler.depth >= depth_max;
    return !read.IsError();
  };
  out.Populate(generate);
  if (!read.IsError())
    return out;
  wrong = read.Code();
  if (why)
    *why = too_deep ? fmt::format("deeper than {} levels", depth_max)
                    : fmt::format("{} (byte {})",
                                  rapidjson::GetParseError_En(read.Code()),
                                  read.Offset());
  return std::nullopt;
}

/// RapidJSON refuses numbers beyond a double also where it keeps their text. So
/// they become texts before it sees them, marked as `exact` would mark them.
static std::string with_large_numbers_kept(std::string_view text) {
  constexpr std::string_view signs = "+-.eE0123456789";
  std::string out;
  bool inside = false; // a string
  for (size_t i = 0; i < text.size(); ++i) {
    if (inside || (text[i] != '-' && (text[i] < '0' || text[i] > '9'))) {
      if (text[i] == '"')
        inside = !inside;
      out += text[i];
      if (inside && text[i] == '\\' && i + 1 < text.size())
        out += text[++i];
      continue;
    }
    auto end = std::min(text.find_first_not_of(signs, i), text.size());
    auto number = text.substr(i, end - i);
    auto exponent = number.find_first_of("eE");
    // It is one if it would be with another exponent.
    auto wrong = rapidjson::kParseErrorNone;
    bool large =
      exponent != number.npos && exponent + 2 < number.size() &&
      number.find_first_not_of("0123456789", exponent + 2) == number.npos &&
      !read_once(number, wrong, nullptr) &&
      wrong == rapidjson::kParseErrorNumberTooBig &&
      read_once(std::string{number.substr(0, exponent)} + "e1", wrong, nullptr);
    if (large)
      out.append("\"").append(1, number_mark).append(number).append("\"");
    else
      out += number;
    i = end - 1;
  }
  return out;
}

std::optional<json> read_json(std::string_view text, std::string* why) {
  if (text.substr(0, 3) == "\xef\xbb\xbf") // a byte-order mark
    text.remove_prefix(3);
  // RapidJSON would take it for the end, and drop what follows.
  if (auto nul = text.find('\0'); nul != text.npos) {
    if (why)
      *why = fmt::format("a NUL character (byte {})", nul);
    return std::nullopt;
  }
  if (!is_utf8(text)) {
    if (why)
      *why = "no UTF-8";
    return std::nullopt;
  }
  auto wrong = rapidjson::kParseErrorNone;
  auto out = read_once(text, wrong, why);
  if (!out && wrong == rapidjson::kParseErrorNumberTooBig)
    out = read_once(with_large_numbers_kept(text), wrong, why);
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

bool is_number(const json_value& what) {
  return what.IsNumber() || (what.IsString() && what.GetStringLength() > 0 &&
                             what.GetString()[0] == number_mark);
}

std::string write_json(const json_value& what) {
  return write<rapidjson::Writer<rapidjson::StringBuffer>>(what);
}

std::string write_indented_json(const json_value& what) {
  rapidjson::StringBuffer out;
  exact_writer<rapidjson::PrettyWriter<rapidjson::StringBuffer>> writer{out};
  writer.SetIndent(' ', 2);
  what.Accept(writer);
  return {out.GetString(), out.GetSize()};
}

const json_value* find(const json_value& in, std::string_view names) {
  auto at = &in;
  while (!names.empty()) {
    auto dot = names.find('.');
    auto name = names.substr(0, dot);
    names = dot == names.npos ? std::string_view{} : names.substr(dot + 1);
    if (!at->IsObject())
      return nullptr;
    auto member = at->FindMember(
      json_value{rapidjson::StringRef(name.data(), name.size())});
    if (member == at->MemberEnd())
      return nullptr;
    at = &member->value;
  }
  return at->IsNull() ? nullptr : at;
}

std::string text_of(const json_value& what) {
  if (what.IsString() && !is_number(what))
    return {what.GetString(), what.GetStringLength()};
  return write_json(what);
}

std::string text_at(const json_value& in, std::string_view names) {
  auto there = find(in, names);
  return there ? text_of(*there) : "";
}

double number_at(const json_value& in, std::string_view names, double absent) {
  auto there = find(in, names);
  if (!there)
    return absent;
  if (there->IsNumber())
    return there->GetDouble();
  double out = absent;
  auto text = text_of(*there);
  std::from_chars(text.data(), text.data() + text.size(), out);
  return out;
}

bool flag_at(const json_value& in, std::string_view names) {
  auto there = find(in, names);
  return there && there->IsTrue();
}

const json_value& list_at(const json_value& in, std::string_view names) {
  static const json_value none{rapidjson::kArrayType};
  auto there = find(in, names);
  return there && there->IsArray() ? *there : none;
}

static json_value text_value(std::string_view text, json::AllocatorType& room) {
  // A view of nothing may point nowhere, which RapidJSON does not take.
  return json_value{text.empty() ? "" : text.data(),
                    static_cast<rapidjson::SizeType>(text.size()), room};
}

void set(json_value& object, std::string_view name, json_value&& what,
         json::AllocatorType& room) {
  auto key = text_value(name, room);
  auto there = object.FindMember(key);
  if (there != object.MemberEnd())
    there->value = what;
  else
    object.AddMember(key, what, room);
}

void set(json_value& object, std::string_view name, std::string_view text,
         json::AllocatorType& room) {
  set(object, name, text_value(text, room), room);
}

json_value copy(const json_value& what, json::AllocatorType& room) {
  return json_value{what, room};
}

std::string quoted(std::string_view text) {
  rapidjson::StringBuffer out;
  rapidjson::Writer<rapidjson::StringBuffer> writer{out};
  writer.String(text.empty() ? "" : text.data(),
                static_cast<rapidjson::SizeType>(text.size()));
  return {out.GetString(), out.GetSize()};
}

} // namespace queen::client
