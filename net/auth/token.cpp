#include "net/auth/token.hpp"

#include "net/auth/scope_claim.hpp"
#include "net/http/base64.hpp"

#include <boost/beast/core/string.hpp>
#include <rapidjson/document.h>

#include <algorithm>
#include <memory>
#include <sstream>

namespace queen::net {

namespace {

using claims = rapidjson::Document;

denial unauthorized(std::string text) {
  return {401, std::move(text)};
}

/// Parses a token's header or payload. Null unless it is a JSON object.
std::unique_ptr<const claims> parse_segment(std::string_view segment) {
  auto json = from_base64url(segment);
  if (!json)
    return nullptr;
  auto out = std::make_unique<claims>();
  const std::string& text = *json;
  out->Parse<rapidjson::kParseIterativeFlag>(text.data(), text.size());
  if (out->HasParseError() || !out->IsObject())
    return nullptr;
  return out;
}

const rapidjson::Value* find_claim(const claims& object,
                                   const std::string& name) {
  auto found = object.FindMember(name);
  return found == object.MemberEnd() || found->value.IsNull() ? nullptr
                                                              : &found->value;
}

std::string string_of(const rapidjson::Value* value) {
  return value && value->IsString()
           ? std::string{value->GetString(), value->GetStringLength()}
           : std::string{};
}

/// Visits a string, or each element of an array.
template <class Visitor>
void for_each_string(const rapidjson::Value* value, Visitor visit) {
  if (value && value->IsArray())
    for (rapidjson::SizeType i = 0; i < value->Size(); ++i)
      visit(string_of(&(*value)[i]));
  else if (value)
    visit(string_of(value));
}

bool allows_algorithm(const token_rules& rules, const std::string& name,
                      const signature_algorithm& algorithm) {
  return rules.algorithm == "auto" || rules.algorithm == name ||
         (rules.algorithm == "RS256" && algorithm.kind == signature_kind::rsa &&
          !algorithm.pss);
}

std::optional<denial> check_times(const claims& object,
                                  const token_rules& rules, int64_t now_s) {
  // A time that is not a number fails the check.
  auto time_claim = [&](const char* name) -> std::optional<double> {
    auto value = find_claim(object, name);
    if (!value)
      return std::nullopt;
    return value->IsNumber() ? value->GetDouble() : -1;
  };
  auto now = static_cast<double>(now_s),
       skew = static_cast<double>(rules.skew_s);
  auto expires = time_claim("exp"), not_before = time_claim("nbf"),
       issued_at = time_claim("iat");
  if (expires && *expires + skew <= now)
    return unauthorized("Token has expired");
  if (not_before && (*not_before < 0 || *not_before - skew > now))
    return unauthorized("Token not yet valid");
  if (issued_at && (*issued_at < 0 || *issued_at - skew > now))
    return unauthorized("Token issued in the future");
  return std::nullopt;
}

std::optional<denial> check_issuer_and_audience(const claims& object,
                                                const token_rules& rules) {
  if (!rules.issuer.empty() &&
      string_of(find_claim(object, "iss")) != rules.issuer)
    return unauthorized("Invalid token issuer");
  bool audience_matches = rules.audience.empty();
  for_each_string(find_claim(object, "aud"), [&](const std::string& audience) {
    audience_matches = audience_matches || audience == rules.audience;
  });
  if (!audience_matches)
    return unauthorized("Invalid token audience");
  return std::nullopt;
}

/// `a.b` is the claim of that name or, failing that, `b` in the object `a`.
const rapidjson::Value* find_nested(const rapidjson::Value& object,
                                    const std::string& path) {
  if (!object.IsObject())
    return nullptr;
  if (auto literal = object.FindMember(path); literal != object.MemberEnd())
    return &literal->value;
  for (auto dot = path.find('.'); dot != path.npos;
       dot = path.find('.', dot + 1))
    if (auto outer = object.FindMember(path.substr(0, dot));
        outer != object.MemberEnd())
      if (auto inner = find_nested(outer->value, path.substr(dot + 1)))
        return inner;
  return nullptr;
}

role roles_in(const claims& object, const token_rules& rules) {
  role out = role::none;
  auto add = [&](const std::string& value_name) {
    for (auto& [values, granted] :
         {std::pair{&rules.admin, role::admin},
          std::pair{&rules.read_write, role::read_write},
          std::pair{&rules.read_only, role::read_only},
          std::pair{&rules.write_only, role::write_only}})
      if (std::find(values->begin(), values->end(), value_name) !=
          values->end())
        out = out | granted;
  };
  for (const auto* name : {&rules.role_claim, &rules.roles_claim}) {
    const auto* value = find_nested(object, *name);
    for_each_string(value, add);
    // Only OAuth scopes are space-separated lists: "not admin" must not grant
    // admin.
    if (*name != "scope" && *name != "scp")
      continue;
    std::istringstream scopes{string_of(value)};
    for (std::string scope; scopes >> scope;)
      add(scope);
  }
  return out;
}

/// The keys to try; empty if none has that id. Two sources may use the same id.
std::vector<const token_key*> keys_for(const std::vector<token_key>& keys,
                                       const std::string& id,
                                       const signature_algorithm& algorithm) {
  const bool has_ids = std::any_of(keys.begin(), keys.end(),
                                   [](auto& key) { return !key.id().empty(); });
  const auto first_of_kind =
    std::find_if(keys.begin(), keys.end(),
                 [&](auto& key) { return key.kind() == algorithm.kind; });
  std::vector<const token_key*> named;
  // Shared secrets have no ids, so `kid` is ignored and all of them are tried.
  if (algorithm.kind == signature_kind::hmac && first_of_kind != keys.end()) {
    for (const auto& key : keys)
      if (key.kind() == signature_kind::hmac)
        named.push_back(&key);
    return named;
  }
  if ((!has_ids || id.empty()) && first_of_kind != keys.end())
    return {&*first_of_kind};
  for (const auto& key : keys)
    if (has_ids && (id.empty() || key.id() == id))
      named.push_back(&key);
  return named;
}

} // namespace

std::string_view bearer_token(std::string_view header) {
  constexpr std::string_view scheme = "bearer ";
  auto begin = header.substr(0, scheme.size());
  if (boost::beast::iequals({begin.data(), begin.size()},
                            {scheme.data(), scheme.size()}))
    header.remove_prefix(scheme.size());
  while (header.starts_with(' '))
    header.remove_prefix(1);
  return header;
}

std::variant<identity, denial> check_token(std::string_view token,
                                           const std::vector<token_key>& keys,
                                           const token_rules& rules,
                                           int64_t now_s, double* expires_s) {
  auto first_dot = token.find('.'), last_dot = token.rfind('.');
  if (first_dot == last_dot || token.find('.', first_dot + 1) != last_dot)
    return unauthorized("Bad token header");
  auto header = parse_segment(token.substr(0, first_dot));
  if (!header)
    return unauthorized("Bad token header");
  auto name = string_of(find_claim(*header, "alg"));
  auto algorithm = algorithm_named(name);
  if (!algorithm || !allows_algorithm(rules, name, *algorithm) ||
      find_claim(*header, "crit"))
    return unauthorized("Unsupported token algorithm");
  auto candidates =
    keys_for(keys, string_of(find_claim(*header, "kid")), *algorithm);
  if (candidates.empty()) {
    auto out = unauthorized("Unknown key ID");
    out.unknown_key = true;
    return out;
  }
  auto signature = from_base64url(token.substr(last_dot + 1));
  if (!signature ||
      std::none_of(candidates.begin(), candidates.end(), [&](auto* key) {
        return key->verifies(*algorithm, token.substr(0, last_dot), *signature);
      })) {
    auto out = unauthorized("Invalid token signature");
    out.wrong_public_key = algorithm->kind != signature_kind::hmac;
    return out;
  }
  auto body =
    parse_segment(token.substr(first_dot + 1, last_dot - first_dot - 1));
  if (!body)
    return unauthorized("Bad token header");
  if (auto denied = check_times(*body, rules, now_s))
    return *denied;
  if (auto denied = check_issuer_and_audience(*body, rules))
    return *denied;
  identity out;
  // A larger value is in milliseconds. As seconds, it is after the year 5000.
  constexpr double expiry_s_max = 1e11;
  const auto expires = find_claim(*body, "exp");
  out.never_expires =
    !expires || (expires->IsNumber() && expires->GetDouble() > expiry_s_max);
  if (expires && expires->IsNumber() && expires_s)
    *expires_s = expires->GetDouble() + static_cast<double>(rules.skew_s);
  out.subject = string_of(find_claim(*body, "sub"));
  out.roles = roles_in(*body, rules);
  const bool requires_scope = !rules.scope_claim.empty();
  auto scope = requires_scope ? read_scope_claim(*body, rules.scope_claim)
                              : read_scope_claim(*body);
  if (!scope)
    return unauthorized(scope.reason().detail);
  if (*scope) {
    out.scope = granted_scope(**scope);
    out.level_10_scope = domain::token_scope{std::move(**scope)};
  } else if (requires_scope) {
    return denial{403, "The token lacks the scope claim \"" +
                         rules.scope_claim + '"'};
  }
  if (!rules.tenant_claim.empty()) {
    out.tenant =
      domain::parse_uuid(string_of(find_claim(*body, rules.tenant_claim)));
    if (!out.tenant)
      return denial{403, "Insufficient permissions"}; // the tenant is unknown
  }
  return out;
}

} // namespace queen::net
