#include "tests/support/api_document.hpp"

#include <rapidjson/schema.h>
#include <rapidjson/stringbuffer.h>

#include <algorithm>
#include <stdexcept>
#include <vector>

namespace queen::test {

namespace {

using rapidjson::Value;

std::vector<std::string> segments_of(const std::string& path) {
  std::vector<std::string> out;
  for (size_t at = 1; at <= path.size();) {
    auto end = std::min(path.find('/', at), path.size());
    out.push_back(path.substr(at, end - at));
    at = end + 1;
  }
  return out;
}

bool is_placeholder(const std::string& segment) {
  return segment.starts_with('{');
}

/// Whether the last placeholder matches the rest of the path.
bool takes_rest(const Value& operation) {
  auto parameters = operation.FindMember("parameters");
  return parameters != operation.MemberEnd() &&
         std::any_of(
           parameters->value.Begin(), parameters->value.End(),
           [](auto& element) { return element.HasMember("x-rest-of-path"); });
}

bool matches(const std::vector<std::string>& pattern,
             const std::vector<std::string>& path, bool rest) {
  if (path.size() < pattern.size() || (path.size() > pattern.size() && !rest))
    return false;
  for (size_t i = 0; i < pattern.size(); ++i)
    if (!is_placeholder(pattern[i]) && pattern[i] != path[i])
      return false;
  return true;
}

std::vector<std::string> query_names(std::string_view query) {
  std::vector<std::string> out;
  while (!query.empty()) {
    auto end = std::min(query.find('&'), query.size());
    auto name = query.substr(0, std::min(query.find('='), end));
    if (!name.empty())
      out.emplace_back(name);
    query.remove_prefix(std::min(end + 1, query.size()));
  }
  return out;
}

bool has_parameter(const Value& operation, const std::string& name) {
  auto parameters = operation.FindMember("parameters");
  return parameters != operation.MemberEnd() &&
         std::any_of(parameters->value.Begin(), parameters->value.End(),
                     [&](auto& element) {
                       return element["in"] == "query" &&
                              element["name"].GetString() == name;
                     });
}

const Value* json_content(const Value& parent) {
  auto content = parent.FindMember("content");
  if (content == parent.MemberEnd())
    return nullptr;
  auto json = content->value.FindMember("application/json");
  return json == content->value.MemberEnd() ? nullptr : &json->value["schema"];
}

std::string header(const api_response& response, const char* name) {
  auto found = response.headers.find(name);
  return found == response.headers.end() ? std::string{} : found->second;
}

} // namespace

api_document::api_document(const std::string& text) {
  document_.Parse(text);
  if (document_.HasParseError())
    throw std::runtime_error{"the OpenAPI document is not valid JSON"};
}

const Value* api_document::operation(const std::string& method,
                                     const std::string& path) const {
  std::string verb{method};
  std::transform(verb.begin(), verb.end(), verb.begin(), ::tolower);
  auto segments = segments_of(path);
  std::vector<std::string> best;
  const Value* found = nullptr;
  for (auto& [name, methods] : document_["paths"].GetObject()) {
    auto candidate = methods.FindMember(verb);
    auto pattern = segments_of(name.GetString());
    if (candidate == methods.MemberEnd() ||
        !matches(pattern, segments, takes_rest(candidate->value)))
      continue;
    // If two patterns match, the one with the earlier literal segment wins.
    auto literal = [](auto& candidate_pattern) {
      std::vector<bool> out;
      for (auto& segment : candidate_pattern)
        out.push_back(!is_placeholder(segment));
      return out;
    };
    if (!found || literal(pattern) > literal(best)) {
      best = pattern;
      found = &candidate->value;
    }
  }
  return found;
}

/// Inlines all `$ref`s. `closed` forbids unlisted members, and `require_all`
/// keeps the `required` lists.
Value api_document::expanded(
  const Value& schema, bool closed, bool require_all,
  rapidjson::Document::AllocatorType& allocator) const {
  if (schema.IsArray()) {
    Value out{rapidjson::kArrayType};
    for (auto& element : schema.GetArray())
      out.PushBack(expanded(element, closed, require_all, allocator),
                   allocator);
    return out;
  }
  if (!schema.IsObject())
    return Value{schema, allocator};
  if (auto ref = schema.FindMember("$ref"); ref != schema.MemberEnd()) {
    std::string name{ref->value.GetString()};
    name.erase(0, name.rfind('/') + 1);
    // It would match any row. Projected rows are checked against the full type
    // without its `required` list instead.
    if (name == "Projection") {
      Value nothing{rapidjson::kObjectType};
      nothing.AddMember("not", Value{rapidjson::kObjectType}, allocator);
      return nothing;
    }
    return expanded(document_["components"]["schemas"][name.c_str()], closed,
                    require_all, allocator);
  }
  Value out{rapidjson::kObjectType};
  for (auto& [name, value] : schema.GetObject()) {
    if (name == "properties") {
      // These keys are field names, not schema keywords.
      Value members{rapidjson::kObjectType};
      for (auto& [member, type] : value.GetObject())
        members.AddMember(Value{member, allocator},
                          expanded(type, closed, require_all, allocator),
                          allocator);
      out.AddMember("properties", members, allocator);
    } else if (name != "description" && (require_all || name != "required")) {
      out.AddMember(Value{name, allocator},
                    expanded(value, closed, require_all, allocator), allocator);
    }
  }
  if (closed && out.HasMember("properties"))
    out.AddMember("additionalProperties", false, allocator);
  return out;
}

std::string api_document::violation(const Value& schema_ref,
                                    std::string_view text, bool closed,
                                    bool require_all) const {
  rapidjson::Document body;
  body.Parse(text.data(), text.size());
  if (body.HasParseError())
    return "is not valid JSON";
  rapidjson::Document schema;
  auto full = expanded(schema_ref, closed, require_all, schema.GetAllocator());
  static_cast<Value&>(schema) = full;
  rapidjson::SchemaDocument rules{schema};
  rapidjson::SchemaValidator validator{rules};
  if (body.Accept(validator))
    return {};
  rapidjson::StringBuffer location;
  validator.GetInvalidDocumentPointer().StringifyUriFragment(location);
  return std::string{location.GetString()} + " breaks " +
         validator.GetInvalidSchemaKeyword();
}

std::string api_document::difference(const sent_request& request,
                                     const api_response& response) const {
  auto query_start = std::min(request.path.find('?'), request.path.size());
  auto path = request.path.substr(0, query_start);
  auto names = query_names(std::string_view{request.path}.substr(
    std::min(query_start + 1, request.path.size())));
  auto described_operation = operation(request.method, path);
  bool routed = response.status != 405 && request.method != "OPTIONS" &&
                request.method != "HEAD" &&
                response.body.find("\"no_such_route\"") == std::string::npos;
  if (!routed)
    return {};
  if (!described_operation &&
      path.size() > 1) { // the server tolerates extra slashes
    while (path.starts_with("//"))
      path.erase(0, 1);
    if (path.ends_with('/'))
      path.pop_back();
    described_operation = operation(request.method, path);
  }
  if (!described_operation)
    return "the route has no description";

  bool succeeded = response.status < 300;
  // With `fields`, a list response has only the requested fields.
  bool require_all =
    std::find(names.begin(), names.end(), "fields") == names.end();
  auto& responses = (*described_operation)["responses"];
  auto status = std::to_string(response.status);
  if (succeeded && !responses.HasMember(status))
    return "no answer " + status + " is described";
  auto& described_response =
    responses[responses.HasMember(status) ? status.c_str() : "default"];
  if (auto schema = json_content(described_response);
      schema &&
      header(response, "content-type").find("json") != std::string::npos) {
    if (auto reason = violation(*schema, response.body, true, require_all);
        !reason.empty())
      return "the response's " + reason;
  } else if (!schema && succeeded && !described_response.HasMember("content") &&
             !response.body.empty()) {
    return "the response should have no body";
  }
  if (!succeeded)
    return {};
  for (auto& name : names)
    if (!has_parameter(*described_operation, name))
      return "no parameter " + name + " is described";
  auto body = std::string_view{request.body};
  if (body.starts_with("\xef\xbb\xbf"))
    body.remove_prefix(3);
  // Any other body is binary or compressed.
  if (!body.starts_with('{') || !described_operation->HasMember("requestBody"))
    return {};
  auto reason = violation(*json_content((*described_operation)["requestBody"]),
                          body, true, true);
  return reason.empty() ? reason : "the request's " + reason;
}

} // namespace queen::test
