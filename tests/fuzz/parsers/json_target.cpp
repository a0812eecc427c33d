// Differential test of the JSON reader's modes against each other, and against
// RapidJSON as an independent reference.

#include "actors/domain/request_structures.hpp"
#include "config/json/json_reader.hpp"
#include "config/json/json_text.hpp"
#include "tests/fuzz/parsers/target.hpp"

#include <rapidjson/document.h>

#include <algorithm>
#include <regex>

namespace queen::fuzz {

namespace {

using text_ptr = std::shared_ptr<const std::string>;

constexpr std::ptrdiff_t scanner_depth_max = 512;

/// RapidJSON stops at a NUL, and rejects or mishandles unpaired surrogates and
/// numbers beyond a double, which the broker accepts on purpose.
bool is_outside_reference(const std::string& text) {
  static const std::regex special{
    R"(\\u[dD][89a-fA-F]|[0-9][eE][-+]?[0-9]{3}|[0-9]{200})"};
  return text.find('\0') != std::string::npos ||
         std::regex_search(text, special);
}

std::string string_of(const rapidjson::Value& value) {
  return {value.GetString(), value.GetStringLength()};
}

const rapidjson::Value& last_member(const rapidjson::Value& object,
                                    const std::string& name) {
  const rapidjson::Value* last = &object;
  for (auto& member : object.GetObject())
    if (string_of(member.name) == name)
      last = &member.value;
  return *last;
}

/// Reads the value at `path`, as filters do.
void compare_with_reference(const text_ptr& text,
                            std::vector<std::string>& path,
                            const rapidjson::Value& reference) {
  auto parsed = json_document::parse_path(text, path);
  auto found = std::get<json_document>(parsed).at_path();
  expect(found.has_value(), "every value is found by its path");
  auto value = found.value();
  expect(value.is(json_kind::null) == reference.IsNull() &&
           value.is(json_kind::boolean) == reference.IsBool() &&
           value.is(json_kind::number) == reference.IsNumber() &&
           value.is(json_kind::string) == reference.IsString() &&
           value.is(json_kind::array) == reference.IsArray(),
         "the reader and RapidJSON see the same type");
  auto descend = [&](std::string step, const rapidjson::Value& child) {
    path.push_back(std::move(step));
    compare_with_reference(text, path, child);
    path.pop_back();
  };
  if (reference.IsString()) {
    expect(value.text_lossless() == string_of(reference),
           "strings decode the same");
  } else if (reference.IsArray()) {
    for (rapidjson::SizeType i = 0; i < reference.Size(); ++i)
      descend(std::to_string(i), reference[i]);
  } else if (reference.IsObject()) {
    for (auto& member : reference.GetObject())
      if (auto name = string_of(member.name);
          &last_member(reference, name) == &member.value)
        descend(name, member.value);
  }
}

/// As deep as a request records nodes.
void compare_with_stored(const json_value& request, const json_value& stored) {
  expect(request.raw() == stored.raw(), "both modes delimit the same text");
  auto children = stored.children();
  size_t index = 0;
  for (auto& child : request.children())
    compare_with_stored(child, children.at(index++));
}

void check(const std::string& text) {
  bool valid = is_json(text);
  auto body = std::make_shared<const std::string>(text);
  auto parsed = json_document::parse_stored(body, SIZE_MAX);
  auto stored = std::get_if<json_document>(&parsed);
  expect(!valid || stored, "whatever a push accepts can be read when stored");
  auto containers = std::count_if(text.begin(), text.end(),
                                  [](char c) { return c == '[' || c == '{'; });
  if (containers > scanner_depth_max)
    return;
  expect(valid == (stored && is_utf8(text)),
         "both modes accept the same UTF-8 texts");
  if (!is_outside_reference(text)) {
    rapidjson::Document reference;
    reference.Parse<rapidjson::kParseValidateEncodingFlag>(text.data(),
                                                           text.size());
    // It skips single bytes of a byte order mark.
    if (text.empty() || static_cast<unsigned char>(text.front()) < 0x80)
      expect(valid != reference.HasParseError(),
             "the scanner and RapidJSON accept the same texts");
    std::vector<std::string> path;
    if (valid)
      compare_with_reference(body, path, reference);
  }
  auto document = json_document::parse(body, domain::is_request_structure);
  if (!valid)
    return;
  ++accepted_inputs;
  compare_with_stored(std::get<json_document>(document).root(), stored->root());
  expect(is_json(compact({body, *body}).view), "compacted JSON is JSON");
}

} // namespace

std::vector<std::string> seeds() {
  return {
    R"({"items":[{"queue":"q","payload":{"a":[1,2.5,-3e2,null,true,false]}}]})",
    R"( {"operations" : [ {"op":"put","op":"get","\u006fp":"\"\\\/\b\f\n\r\t"} ] } )",
    R"(["\ud83d\ude00","\ud83d","\udc00\u00e9",1e999,18446744073709551617])",
    "[\"\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80 and more than sixteen bytes\"]",
    R"([[[[{"":{}}],[]]],0,-0.0,1E+2])"};
}

} // namespace queen::fuzz

int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  queen::fuzz::check(queen::fuzz::as_text(data, size));
  return 0;
}
