#include "net/api/openapi/known_names.hpp"

#include "net/api/openapi/document.hpp"
#include "net/api/openapi/shape.hpp"

#include <rapidjson/pointer.h>

#include <algorithm>
#include <map>
#include <vector>

namespace queen::net::openapi {

namespace {

using names_by_location =
  std::map<std::string, std::vector<std::string>, std::less<>>;

const json* value_at(const json& root, const char* pointer) {
  return rapidjson::Pointer{pointer}.Get(root);
}

// No type of a request contains itself, so the recursion ends.
void collect_members(const json& root, const json& schema,
                     const std::string& location, names_by_location& out) {
  if (const auto* reference = value_at(schema, "/$ref"))
    collect_members(root, *value_at(root, reference->GetString()), location,
                    out);
  if (const auto* alternatives = value_at(schema, "/anyOf"))
    for (const auto& alternative : alternatives->GetArray())
      collect_members(root, alternative, location, out);
  if (const auto* items = value_at(schema, "/items"))
    collect_members(root, *items, location + "[]", out);
  const auto* properties = value_at(schema, "/properties");
  if (!properties)
    return;
  for (const auto& member : properties->GetObject()) {
    const std::string name = member.name.GetString();
    if (!std::ranges::contains(out[location], name))
      out[location].push_back(name);
    const auto prefix = location.empty() ? location : location + ".";
    collect_members(root, member.value, prefix + name, out);
  }
}

names_by_location names_of_operation(const json& root, const json& operation) {
  names_by_location out;
  if (const auto* parameters = value_at(operation, "/parameters"))
    for (const auto& parameter : parameters->GetArray())
      if (parameter["in"] == "query")
        out[std::string{in_query}].emplace_back(parameter["name"].GetString());
  if (const auto* body =
        value_at(operation, "/requestBody/content/application~1json/schema"))
    collect_members(root, *body, {}, out);
  return out;
}

} // namespace

std::span<const std::string> known_names(std::string_view operation_id,
                                         std::string_view location) {
  static const auto operations = [] {
    rapidjson::Document root;
    root.Parse(document().c_str());
    std::map<std::string, names_by_location, std::less<>> out;
    for (const auto& path : root["paths"].GetObject())
      for (const auto& method : path.value.GetObject())
        out[method.value["operationId"].GetString()] =
          names_of_operation(root, method.value);
    return out;
  }();
  const auto operation = operations.find(operation_id);
  if (operation == operations.end())
    return {};
  const auto names = operation->second.find(location);
  if (names == operation->second.end())
    return {};
  return names->second;
}

} // namespace queen::net::openapi
