#include "net/api/openapi/shape.hpp"

#include <algorithm>
#include <cctype>
#include <cstdint>
#include <cstdio>
#include <cstdlib>

namespace queen::net::openapi {

namespace {

bool is_word_char(char c) {
  return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '_' ||
         c == '-';
}

bool is_number(const std::string& word) {
  return !word.empty() &&
         std::all_of(word.begin(), word.end(),
                     [](unsigned char c) { return std::isdigit(c) != 0; });
}

struct named_type {
  std::string_view name, json_type, format, pattern;
};

constexpr named_type named_types[] = {
  {"text", "string", {}, {}},           {"int", "integer", "int64", {}},
  {"number", "number", {}, {}},         {"bool", "boolean", {}, {}},
  {"uuid", "string", "uuid", {}},       {"time", "string", "date-time", {}},
  {"digits", "string", {}, "^[0-9]+$"}, {"binary", "string", "binary", {}},
};

bool is_enum(const json& type) {
  return type.HasMember("enum");
}

} // namespace

void shape_reader::fail(std::string_view expected) const {
  std::fprintf(stderr, "invalid OpenAPI type: expected %.*s at: %.*s\n",
               static_cast<int>(expected.size()), expected.data(),
               static_cast<int>(std::min<size_t>(60, text_.size() - position_)),
               text_.data() + position_);
  std::abort();
}

json shape_reader::string(std::string_view value) const {
  return json{value.data(), static_cast<rapidjson::SizeType>(value.size()),
              memory_};
}

json shape_reader::of_type(std::string_view name) const {
  json out{rapidjson::kObjectType};
  out.AddMember("type", string(name), memory_);
  return out;
}

char shape_reader::peek() {
  while (position_ < text_.size() &&
         (std::isspace(static_cast<unsigned char>(text_[position_])) != 0 ||
          text_[position_] == ','))
    ++position_;
  return position_ < text_.size() ? text_[position_] : '\0';
}

bool shape_reader::at_end() {
  return peek() == '\0';
}

bool shape_reader::accept(std::string_view word) {
  peek();
  if (!text_.substr(position_).starts_with(word))
    return false;
  auto after = position_ + word.size();
  if (is_word_char(word.back()) && after < text_.size() &&
      is_word_char(text_[after]))
    return false;
  position_ = after;
  return true;
}

std::string shape_reader::word() {
  peek();
  auto begin = position_;
  while (position_ < text_.size() && is_word_char(text_[position_]))
    ++position_;
  if (begin == position_)
    fail("a name");
  return std::string{text_.substr(begin, position_ - begin)};
}

std::string shape_reader::quoted(char quote) {
  auto end = text_.find(quote, ++position_);
  if (end == std::string_view::npos)
    fail("a closing quote");
  std::string out;
  // A description may span several lines.
  for (char c : text_.substr(position_, end - position_)) {
    bool space = std::isspace(static_cast<unsigned char>(c)) != 0;
    if (!space)
      out += c;
    else if (!out.empty() && out.back() != ' ')
      out += ' ';
  }
  position_ = end + 1;
  return out;
}

json shape_reader::type() {
  json options{rapidjson::kArrayType};
  bool nullable = false;
  do
    if (accept("null"))
      nullable = true;
    else
      options.PushBack(single_type(), memory_);
  while (accept("|"));
  bool only_null = options.Empty();
  auto out = only_null ? of_type("null") : union_of(options);
  if (nullable && !only_null)
    add_null(out);
  if (peek() == '"')
    out.AddMember("description", string(quoted('"')), memory_);
  return out;
}

json shape_reader::union_of(json& options) {
  if (options.Size() == 1)
    return json{options[0], memory_};
  auto all_options = [&](auto predicate) {
    return std::all_of(options.Begin(), options.End(), predicate);
  };
  if (all_options(is_enum)) {
    auto out = of_type("string");
    json words{rapidjson::kArrayType};
    for (auto& option : options.GetArray())
      words.PushBack(option["enum"][0], memory_);
    out.AddMember("enum", words, memory_);
    return out;
  }
  json out{rapidjson::kObjectType};
  out.AddMember("anyOf", options, memory_);
  return out;
}

void shape_reader::add_null(json& schema) {
  if (auto words = schema.FindMember("enum"); words != schema.MemberEnd())
    words->value.PushBack(json{}, memory_);
  if (auto type = schema.FindMember("type"); type != schema.MemberEnd()) {
    json types{rapidjson::kArrayType};
    types.PushBack(type->value, memory_).PushBack("null", memory_);
    type->value = types;
    return;
  }
  if (!schema.HasMember("anyOf")) {
    json options{rapidjson::kArrayType};
    options.PushBack(schema, memory_);
    schema = json{rapidjson::kObjectType};
    schema.AddMember("anyOf", options, memory_);
  }
  schema["anyOf"].PushBack(of_type("null"), memory_);
}

json shape_reader::single_type() {
  switch (peek()) {
  case '{':
    return object();
  case '[': {
    ++position_;
    auto out = of_type("array");
    out.AddMember("items", type(), memory_);
    if (!accept("]"))
      fail("]");
    return out;
  }
  case '\'': {
    json words{rapidjson::kArrayType};
    words.PushBack(string(quoted('\'')), memory_);
    auto out = of_type("string");
    out.AddMember("enum", words, memory_);
    return out;
  }
  default:
    break;
  }
  auto name = word();
  if (name == "any")
    return json{rapidjson::kObjectType};
  if (is_number(name))
    return range(name);
  for (auto& builtin : named_types)
    if (builtin.name == name) {
      auto out = of_type(builtin.json_type);
      if (!builtin.format.empty())
        out.AddMember("format", string(builtin.format), memory_);
      if (!builtin.pattern.empty())
        out.AddMember("pattern", string(builtin.pattern), memory_);
      return out;
    }
  if (std::isupper(static_cast<unsigned char>(name[0])) == 0)
    fail("the name of a type, not " + name + ",");
  json out{rapidjson::kObjectType};
  out.AddMember("$ref", string("#/components/schemas/" + name), memory_);
  return out;
}

json shape_reader::range(const std::string& minimum) {
  if (!accept(".."))
    fail("..");
  auto out = of_type("integer");
  out.AddMember("minimum", json{int64_t{std::stoll(minimum)}}, memory_);
  if (position_ < text_.size() && std::isdigit(text_[position_]) != 0)
    out.AddMember("maximum", json{int64_t{std::stoll(word())}}, memory_);
  return out;
}

json shape_reader::object() {
  ++position_;
  auto out = of_type("object");
  if (accept("*")) {
    if (!accept(":"))
      fail(":");
    out.AddMember("additionalProperties", type(), memory_);
    if (!accept("}"))
      fail("}");
    return out;
  }
  json members{rapidjson::kObjectType};
  json required{rapidjson::kArrayType};
  while (!accept("}")) {
    auto name = word();
    if (!accept("?"))
      required.PushBack(string(name), memory_);
    if (!accept(":"))
      fail(":");
    members.AddMember(string(name), type(), memory_);
  }
  out.AddMember("properties", members, memory_);
  if (!required.Empty())
    out.AddMember("required", required, memory_);
  return out;
}

} // namespace queen::net::openapi
