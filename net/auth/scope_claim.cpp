#include "net/auth/scope_claim.hpp"

#include <fmt/format.h>
#include <rapidjson/document.h>

namespace queen::net {

namespace {

using scope_lists = domain::token_scope::patterns;

constexpr size_t scope_patterns_max = 256;

error bad_scope(std::string problem) {
  return {errc::invalid_token, std::move(problem)};
}

std::string_view string_view_of(const rapidjson::Value& value) {
  return {value.GetString(), value.GetStringLength()};
}

/// Adds every value that `path` may mean: a member of that name or, for `a.b`,
/// `b` in the object `a`.
void collect_claims(const rapidjson::Value& object, std::string_view path,
                    std::vector<const rapidjson::Value*>& out) {
  if (!object.IsObject())
    return;
  for (const auto& member : object.GetObject()) {
    const auto name = string_view_of(member.name);
    if (path == name)
      out.push_back(&member.value);
    else if (path.starts_with(name) && path[name.size()] == '.')
      collect_claims(member.value, path.substr(name.size() + 1), out);
  }
}

result<std::vector<std::string>> read_patterns(std::string_view name,
                                               const rapidjson::Value& list) {
  const auto invalid = [name] {
    return bad_scope(
      fmt::format("{} must be an array of at most {} non-empty strings", name,
                  scope_patterns_max));
  };
  if (!list.IsArray() || list.Size() > scope_patterns_max)
    return invalid();
  std::vector<std::string> out;
  for (const auto& pattern : list.GetArray()) {
    if (!pattern.IsString() || pattern.GetStringLength() == 0)
      return invalid();
    out.emplace_back(string_view_of(pattern));
  }
  return out;
}

result<scope_lists> read_scope_object(const rapidjson::Value& claim) {
  if (!claim.IsObject())
    return bad_scope("it must be an object, or the JSON text of one");
  scope_lists lists;
  for (const auto& member : claim.GetObject()) {
    const auto name = string_view_of(member.name);
    auto* list = name == "queues"   ? &lists.queues
                 : name == "groups" ? &lists.groups
                 : name == "kv"     ? &lists.namespaces
                                    : nullptr;
    if (!list)
      return bad_scope("only queues, groups and kv are allowed in it");
    if (*list)
      return bad_scope(fmt::format("{} appears twice", name));
    *list = TRY(read_patterns(name, member.value));
  }
  return lists;
}

result<scope_lists> read_scope_value(const rapidjson::Value& claim) {
  if (!claim.IsString())
    return read_scope_object(claim);
  const auto text = string_view_of(claim);
  rapidjson::Document parsed;
  parsed.Parse<rapidjson::kParseIterativeFlag>(text.data(), text.size());
  // The parser would take a NUL for the end of the text.
  if (parsed.HasParseError() || text.contains('\0'))
    return bad_scope("its text is not JSON");
  return read_scope_object(parsed);
}

} // namespace

result<std::optional<scope_lists>>
read_scope_claim(const rapidjson::Value& claims, std::string_view name) {
  std::vector<const rapidjson::Value*> found;
  collect_claims(claims, name, found);
  if (found.empty()) {
    name = default_scope_claim;
    collect_claims(claims, name, found);
  }
  if (found.empty())
    return std::optional<scope_lists>{};
  auto scope = found.size() == 1
                 ? read_scope_value(*found.front())
                 : result<scope_lists>{bad_scope("it appears twice")};
  if (!scope)
    return bad_scope(
      fmt::format("Invalid claim \"{}\": {}", name, scope.reason().detail));
  return std::optional{std::move(*scope)};
}

domain::token_scope granted_scope(scope_lists lists) {
  if (lists.queues || lists.groups || lists.namespaces)
    for (auto* list : {&lists.queues, &lists.groups, &lists.namespaces})
      if (!*list)
        list->emplace();
  return domain::token_scope{std::move(lists)};
}

} // namespace queen::net
