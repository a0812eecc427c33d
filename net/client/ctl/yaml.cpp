#include "net/client/ctl/yaml.hpp"

#include "net/client/ctl/arguments.hpp"
#include "net/client/ctl/text.hpp"
#include "net/client/json_checks.hpp"

#include <fmt/format.h>
#include <yaml-cpp/yaml.h>

#include <algorithm>

namespace queen::ctl {

using client::json;
using client::json_value;

namespace {

json_value text(const std::string& of, json::AllocatorType& room) {
  return json_value{of.data(), static_cast<rapidjson::SizeType>(of.size()),
                    room};
}

/// A scalar without quotes has the type that it looks like.
json_value plain(const std::string& of, json::AllocatorType& room) {
  if (of == "true" || of == "True" || of == "TRUE")
    return json_value{true};
  if (of == "false" || of == "False" || of == "FALSE")
    return json_value{false};
  if (of.empty() || of == "~" || of == "null" || of == "Null" || of == "NULL")
    return json_value{};
  bool like_number = of[0] == '-' || (of[0] >= '0' && of[0] <= '9');
  if (auto number = like_number ? client::read_json(of) : std::nullopt;
      number && client::is_number(*number))
    return client::copy(*number, room);
  return text(of, room);
}

json_value converted(const YAML::Node& node, json::AllocatorType& room,
                     int depth = 0) {
  if (depth > 200) // also ends aliases that hold themselves
    throw stop{exit_code::mistake, "This YAML is deeper than 200 levels."};
  switch (node.Type()) {
  case YAML::NodeType::Undefined:
  case YAML::NodeType::Null:
    return json_value{};
  case YAML::NodeType::Scalar:
    // yaml-cpp tags what stands in quotes with "!".
    return node.Tag() == "!" || node.Tag() == "tag:yaml.org,2002:str"
             ? text(node.Scalar(), room)
             : plain(node.Scalar(), room);
  case YAML::NodeType::Sequence: {
    json_value out{rapidjson::kArrayType};
    for (const auto& each : node)
      out.PushBack(converted(each, room, depth + 1), room);
    return out;
  }
  case YAML::NodeType::Map: {
    json_value out{rapidjson::kObjectType};
    for (const auto& each : node) {
      // yaml-cpp accepts a repeated key, which YAML forbids.
      if (out.HasMember(each.first.Scalar()))
        throw YAML::ParserException{
          each.first.Mark(),
          fmt::format("the key \"{}\" appears twice; separate documents with a "
                      "line of ---",
                      each.first.Scalar())};
      client::set(out, each.first.Scalar(),
                  converted(each.second, room, depth + 1), room);
    }
    return out;
  }
  }
  return json_value{};
}

/// Whether a reader of YAML takes it for this text without quotes.
bool stands_plain(const std::string& text) {
  constexpr std::string_view words =
    "true false yes no on off null y n True False Yes No On Off Null Y N TRUE "
    "FALSE YES NO ON OFF NULL";
  auto letter = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
  };
  return !text.empty() && letter(text[0]) && !one_of(text, words) &&
         std::all_of(text.begin(), text.end(), [&](char c) {
           return letter(c) || (c >= '0' && c <= '9') || c == '-' || c == '.' ||
                  c == '/';
         });
}

std::string scalar(const json_value& what) {
  if (auto text = client::text_of(what); what.IsString() && stands_plain(text))
    return text;
  // A JSON text in quotes is a YAML one.
  return harmless_json(client::write_json(what));
}

bool is_block(const json_value& what) {
  return (what.IsObject() && what.MemberCount() > 0) ||
         (what.IsArray() && !what.Empty());
}

void write(const json_value& what, const std::string& indent, bool inside_item,
           std::string& out) {
  // The first line of a list's item stands behind its dash.
  bool first = inside_item;
  auto begin = [&] {
    if (!first)
      out += indent;
    first = false;
  };
  if (!is_block(what)) {
    begin();
    out += scalar(what) + "\n";
  } else if (what.IsArray()) {
    for (auto& each : what.GetArray()) {
      begin();
      out += "- ";
      write(each, indent + "  ", true, out);
    }
  } else {
    for (auto& each : what.GetObject()) {
      begin();
      out += scalar(each.name) + ":";
      if (is_block(each.value)) {
        out += "\n";
        write(each.value, indent + "  ", false, out);
      } else {
        out += " " + scalar(each.value) + "\n";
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
  } catch (const YAML::Exception& wrong) {
    return wrong.msg == YAML::ErrorMsg::DOC_IN_SCALAR;
  }
}

} // namespace

std::vector<json> read_yaml(const std::string& text, const std::string& name) {
  if (!client::is_utf8(text) || text.find('\0') != text.npos)
    throw stop{exit_code::mistake, name + " is not UTF-8. Save it as UTF-8."};
  try {
    std::vector<json> out;
    for (auto& document : YAML::LoadAll(text)) {
      json read;
      json_value root = converted(document, read.GetAllocator());
      static_cast<json_value&>(read) = root;
      if (!read.IsNull())
        out.push_back(std::move(read));
    }
    if (ends_inside_quotes(text))
      throw stop{exit_code::mistake,
                 name +
                   " ends inside a quoted string: a closing quote is missing."};
    return out;
  } catch (const YAML::Exception& wrong) {
    throw stop{exit_code::mistake, fmt::format("{}, line {}: {}.", name,
                                               wrong.mark.line + 1, wrong.msg)};
  }
}

std::string write_yaml(const json_value& what) {
  std::string out;
  write(what, "", false, out);
  return out;
}

} // namespace queen::ctl
