#include "net/ctl/yaml.hpp"

#include "net/ctl/arguments.hpp"
#include "net/ctl/terminal_text.hpp"
#include "net/sdk/cpp/json_checks.hpp"

#include <fmt/format.h>
#include <yaml-cpp/yaml.h>

#include <algorithm>

namespace queen::ctl {

using client::json;
using client::json_value;

namespace {

json_value string_value(const std::string& source,
                        json::AllocatorType& allocator) {
  return json_value{source.data(),
                    static_cast<rapidjson::SizeType>(source.size()), allocator};
}

/// Infers the type of an unquoted scalar.
json_value parse_plain_scalar(const std::string& source,
                              json::AllocatorType& allocator) {
  if (source == "true" || source == "True" || source == "TRUE")
    return json_value{true};
  if (source == "false" || source == "False" || source == "FALSE")
    return json_value{false};
  if (source.empty() || source == "~" || source == "null" || source == "Null" ||
      source == "NULL")
    return json_value{};
  bool maybe_number =
    source[0] == '-' || (source[0] >= '0' && source[0] <= '9');
  if (auto number = maybe_number ? client::read_json(source) : std::nullopt;
      number && client::is_number(*number))
    return client::copy(*number, allocator);
  return string_value(source, allocator);
}

/// Expands the merge key `<<`, which yaml-cpp leaves alone. `source` is a map
/// or a list of them, and the first value of a key wins.
void merge(json_value& target, json_value& source, const YAML::Mark& position,
           json::AllocatorType& allocator) {
  if (source.IsArray()) {
    for (auto& element : source.GetArray())
      merge(target, element, position, allocator);
  } else if (source.IsObject()) {
    for (auto& member : source.GetObject())
      if (!target.HasMember(member.name))
        target.AddMember(member.name, member.value, allocator);
  } else {
    throw YAML::ParserException{position, "<< takes a map or a list of maps"};
  }
}

json_value to_json(const YAML::Node& node, json::AllocatorType& allocator,
                   int depth = 0) {
  if (depth > 200) // also stops recursive aliases
    throw command_error{exit_code::usage_error,
                        "YAML is nested deeper than 200 levels"};
  switch (node.Type()) {
  case YAML::NodeType::Undefined:
  case YAML::NodeType::Null:
    return json_value{};
  case YAML::NodeType::Scalar:
    // yaml-cpp tags quoted scalars with "!".
    return node.Tag() == "!" || node.Tag() == "tag:yaml.org,2002:str"
             ? string_value(node.Scalar(), allocator)
             : parse_plain_scalar(node.Scalar(), allocator);
  case YAML::NodeType::Sequence: {
    json_value out{rapidjson::kArrayType};
    for (const auto& entry : node)
      out.PushBack(to_json(entry, allocator, depth + 1), allocator);
    return out;
  }
  case YAML::NodeType::Map: {
    json_value out{rapidjson::kObjectType};
    json_value merged{rapidjson::kArrayType};
    for (const auto& entry : node) {
      // yaml-cpp accepts a repeated key, which YAML forbids.
      if (out.HasMember(entry.first.Scalar()))
        throw YAML::ParserException{
          entry.first.Mark(),
          fmt::format("the key \"{}\" appears twice; separate documents with a "
                      "line of ---",
                      entry.first.Scalar())};
      auto value = to_json(entry.second, allocator, depth + 1);
      if (entry.first.Scalar() == "<<" && entry.first.Tag() != "!")
        merged.PushBack(value, allocator);
      else
        client::set(out, entry.first.Scalar(), std::move(value), allocator);
    }
    merge(out, merged, node.Mark(), allocator);
    return out;
  }
  }
  return json_value{};
}

/// Whether YAML parsers read `text` as the same string when it is unquoted.
bool needs_no_quotes(const std::string& text) {
  constexpr std::string_view reserved_words =
    "true false yes no on off null y n True False Yes No On Off Null Y N TRUE "
    "FALSE YES NO ON OFF NULL";
  auto is_letter = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
  };
  return !text.empty() && is_letter(text[0]) &&
         !contains_word(text, reserved_words) &&
         std::all_of(text.begin(), text.end(), [&](char c) {
           return is_letter(c) || (c >= '0' && c <= '9') || c == '-' ||
                  c == '.' || c == '/';
         });
}

std::string scalar(const json_value& value) {
  if (auto text = client::text_of(value);
      value.IsString() && needs_no_quotes(text))
    return text;
  // A JSON scalar is valid YAML.
  return escape_json_text(client::write_json(value));
}

bool is_block(const json_value& value) {
  return (value.IsObject() && value.MemberCount() > 0) ||
         (value.IsArray() && !value.Empty());
}

void write(const json_value& value, const std::string& indent, bool inside_item,
           std::string& out) {
  // The first line of a list item follows its dash.
  bool first = inside_item;
  auto begin = [&] {
    if (!first)
      out += indent;
    first = false;
  };
  if (!is_block(value)) {
    begin();
    out += scalar(value) + "\n";
  } else if (value.IsArray()) {
    for (auto& entry : value.GetArray()) {
      begin();
      out += "- ";
      write(entry, indent + "  ", true, out);
    }
  } else {
    for (auto& entry : value.GetObject()) {
      begin();
      out += scalar(entry.name) + ":";
      if (is_block(entry.value)) {
        out += "\n";
        write(entry.value, indent + "  ", false, out);
      } else {
        out += " " + scalar(entry.value) + "\n";
      }
    }
  }
}

/// yaml-cpp lets the end of the input close a quoted string, but not the start
/// of another document. `text` has already been parsed without an error.
bool ends_inside_quotes(const std::string& text) {
  try {
    YAML::LoadAll(text + "\n---\n");
    return false;
  } catch (const YAML::Exception& failure) {
    return failure.msg == YAML::ErrorMsg::DOC_IN_SCALAR;
  }
}

/// JSON may escape a character as a surrogate pair, which yaml-cpp rejects.
/// Rewriting such a file turns the pairs into UTF-8.
std::string without_surrogate_pairs(const std::string& text) {
  if (!text.contains("\\ud") && !text.contains("\\uD"))
    return text;
  auto document = client::read_json(text);
  return document ? client::write_json(*document) : text;
}

bool is_indented_with_tab(std::string_view text, int line_index) {
  for (; line_index > 0 && text.contains('\n'); --line_index)
    text.remove_prefix(text.find('\n') + 1);
  const auto indent = text.substr(0, text.find_first_not_of(" \t"));
  return indent.contains('\t');
}

} // namespace

std::vector<json> read_yaml(const std::string& text, const std::string& name) {
  if (!client::is_utf8(text) || text.contains('\0'))
    throw command_error{exit_code::usage_error,
                        name + " is not valid UTF-8; save it as UTF-8"};
  try {
    const auto source = without_surrogate_pairs(text);
    std::vector<json> out;
    for (auto& document : YAML::LoadAll(source)) {
      json parsed;
      json_value root = to_json(document, parsed.GetAllocator());
      static_cast<json_value&>(parsed) = root;
      if (!parsed.IsNull())
        out.push_back(std::move(parsed));
    }
    if (ends_inside_quotes(source))
      throw command_error{
        exit_code::usage_error,
        name + " ends inside a quoted string: a closing quote is missing"};
    return out;
  } catch (const YAML::Exception& failure) {
    const auto* hint = is_indented_with_tab(text, failure.mark.line)
                         ? "; indent YAML with spaces, not tabs"
                         : "";
    throw command_error{exit_code::usage_error,
                        fmt::format("{}, line {}: {}{}", name,
                                    failure.mark.line + 1, failure.msg, hint)};
  }
}

std::string write_yaml(const json_value& value) {
  std::string out;
  write(value, "", false, out);
  return out;
}

} // namespace queen::ctl
