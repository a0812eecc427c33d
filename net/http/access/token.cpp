#include "net/http/access/token.hpp"

#include <boost/beast/core/string.hpp>
#include <rapidjson/document.h>

#include <algorithm>
#include <memory>
#include <sstream>

namespace queen::net {

namespace {

using claims = rapidjson::Document;

denial no(std::string text) {
  return {401, std::move(text)};
}

/// The JSON object of one part of a token, or null.
std::unique_ptr<const claims> read_part(std::string_view part) {
  auto json = from_base64url(part);
  if (!json)
    return nullptr;
  auto out = std::make_unique<claims>();
  const std::string& text = *json;
  out->Parse<rapidjson::kParseIterativeFlag>(text.data(), text.size());
  if (out->HasParseError() || !out->IsObject())
    return nullptr;
  return out;
}

const rapidjson::Value* find(const claims& in, const std::string& name) {
  auto found = in.FindMember(name);
  return found == in.MemberEnd() || found->value.IsNull() ? nullptr
                                                          : &found->value;
}

std::string text_of(const rapidjson::Value* value) {
  return value && value->IsString()
           ? std::string{value->GetString(), value->GetStringLength()}
           : std::string{};
}

/// A text, or any element of a list.
template <class Visitor>
void each_text(const rapidjson::Value* value, Visitor visit) {
  if (value && value->IsArray())
    for (rapidjson::SizeType i = 0; i < value->Size(); ++i)
      visit(text_of(&(*value)[i]));
  else if (value)
    visit(text_of(value));
}

bool takes(const token_rules& rules, const std::string& name,
           const signature_algorithm& by) {
  return rules.algorithm == "auto" || rules.algorithm == name ||
         (rules.algorithm == "RS256" && by.kind == signature_kind::rsa &&
          !by.pss);
}

std::optional<denial> check_times(const claims& in, const token_rules& rules,
                                  int64_t now_s) {
  // A time that is no number is one that cannot hold.
  auto at = [&](const char* name) -> std::optional<double> {
    auto value = find(in, name);
    if (!value)
      return std::nullopt;
    return value->IsNumber() ? value->GetDouble() : -1;
  };
  auto now = static_cast<double>(now_s),
       skew = static_cast<double>(rules.skew_s);
  auto ends = at("exp"), begins = at("nbf"), made = at("iat");
  if (ends && *ends + skew <= now)
    return no("Token has expired");
  if (begins && (*begins < 0 || *begins - skew > now))
    return no("Token not yet valid");
  if (made && (*made < 0 || *made - skew > now))
    return no("Token issued in the future");
  return std::nullopt;
}

std::optional<denial> check_parties(const claims& in,
                                    const token_rules& rules) {
  if (!rules.issuer.empty() && text_of(find(in, "iss")) != rules.issuer)
    return no("Invalid token issuer");
  bool meant = rules.audience.empty();
  each_text(find(in, "aud"), [&](const std::string& one) {
    meant = meant || one == rules.audience;
  });
  if (!meant)
    return no("Invalid token audience");
  return std::nullopt;
}

/// `a.b` is the claim of that name or, failing that, `b` in the object `a`.
const rapidjson::Value* find_nested(const rapidjson::Value& in,
                                    const std::string& path) {
  if (!in.IsObject())
    return nullptr;
  if (auto literal = in.FindMember(path); literal != in.MemberEnd())
    return &literal->value;
  for (auto dot = path.find('.'); dot != path.npos;
       dot = path.find('.', dot + 1))
    if (auto outer = in.FindMember(path.substr(0, dot));
        outer != in.MemberEnd())
      if (auto inner = find_nested(outer->value, path.substr(dot + 1)))
        return inner;
  return nullptr;
}

role roles_in(const claims& in, const token_rules& rules) {
  role out = role::none;
  auto add = [&](const std::string& word) {
    for (auto& [name, means] : {std::pair{&rules.admin, role::admin},
                                std::pair{&rules.read_write, role::read_write},
                                std::pair{&rules.read_only, role::read_only},
                                std::pair{&rules.write_only, role::write_only}})
      if (!word.empty() && word == *name)
        out = out | means;
  };
  for (const auto* name : {&rules.role_claim, &rules.roles_claim}) {
    const auto* value = find_nested(in, *name);
    each_text(value, add);
    // Only OAuth scopes are lists in one string: "not admin" is no admin.
    if (*name != "scope" && *name != "scp")
      continue;
    std::istringstream scopes{text_of(value)};
    for (std::string scope; scopes >> scope;)
      add(scope);
  }
  return out;
}

/// The keys to try. Empty: none has that id. Two sources may use the same id.
std::vector<const token_key*> keys_for(const std::vector<token_key>& keys,
                                       const std::string& id,
                                       const signature_algorithm& by) {
  const bool set = std::any_of(keys.begin(), keys.end(),
                               [](auto& key) { return !key.id().empty(); });
  const auto fits = std::find_if(
    keys.begin(), keys.end(), [&](auto& key) { return key.kind() == by.kind; });
  // The secret has no id, whatever its tokens call it.
  const bool by_id = set && !id.empty() && by.kind != signature_kind::hmac;
  if (!by_id && fits != keys.end())
    return {&*fits};
  std::vector<const token_key*> named;
  for (const auto& key : keys)
    if (set && (id.empty() || key.id() == id))
      named.push_back(&key);
  return named;
}

} // namespace

std::string_view token_in(std::string_view header) {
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
  auto first = token.find('.'), last = token.rfind('.');
  if (first == last || token.find('.', first + 1) != last)
    return no("Bad token header");
  auto header = read_part(token.substr(0, first));
  if (!header)
    return no("Bad token header");
  auto name = text_of(find(*header, "alg"));
  auto algorithm = algorithm_named(name);
  if (!algorithm || !takes(rules, name, *algorithm) || find(*header, "crit"))
    return no("Unsupported token algorithm");
  auto candidates = keys_for(keys, text_of(find(*header, "kid")), *algorithm);
  if (candidates.empty()) {
    auto out = no("Unknown key ID");
    out.unknown_key = true;
    return out;
  }
  auto signature = from_base64url(token.substr(last + 1));
  if (!signature ||
      std::none_of(candidates.begin(), candidates.end(), [&](auto* key) {
        return key->verifies(*algorithm, token.substr(0, last), *signature);
      }))
    return no("Invalid token signature");
  auto body = read_part(token.substr(first + 1, last - first - 1));
  if (!body)
    return no("Bad token header");
  if (auto wrong = check_times(*body, rules, now_s))
    return *wrong;
  if (auto wrong = check_parties(*body, rules))
    return *wrong;
  if (auto ends = find(*body, "exp"); ends && ends->IsNumber() && expires_s)
    *expires_s = ends->GetDouble() + static_cast<double>(rules.skew_s);
  identity out;
  out.subject = text_of(find(*body, "sub"));
  out.roles = roles_in(*body, rules);
  if (!rules.tenant_claim.empty()) {
    out.tenant = domain::parse_uuid(text_of(find(*body, rules.tenant_claim)));
    if (!out.tenant)
      return denial{403, "Insufficient permissions"}; // whose it is, is unknown
  }
  return out;
}

} // namespace queen::net
