// Commands that create tokens and show whom a token identifies.

#include "net/ctl/command_context.hpp"

#include <absl/strings/escaping.h>
#include <fmt/format.h>
#include <openssl/hmac.h>

#include <array>

namespace queen::ctl {

namespace {

std::string signing_secret(command_context& ctx) {
  auto file = ctx.args.has("secret-file") ? ctx.args.text("secret-file")
                                          : ctx.env_var("JWT_SECRET_FILE");
  auto secret = file.empty() ? ctx.env_var("JWT_SECRET") : read_bytes(file);
  if (!file.empty()) // as the broker reads the file
    secret.erase(secret.find_last_not_of("\r\n") + 1);
  if (secret.empty())
    throw command_error{exit_code::usage_error,
                        "no secret to sign with; pass --secret-file, or set "
                        "$JWT_SECRET_FILE or $JWT_SECRET"};
  return secret;
}

std::string signed_token(const std::string& algorithm,
                         const std::string& secret, const std::string& claims) {
  auto header = fmt::format(R"({{"alg":"{}","typ":"JWT"}})", algorithm);
  auto text =
    absl::WebSafeBase64Escape(header) + "." + absl::WebSafeBase64Escape(claims);
  const auto* digest = algorithm == "HS512"   ? EVP_sha512()
                       : algorithm == "HS384" ? EVP_sha384()
                                              : EVP_sha256();
  std::array<char, EVP_MAX_MD_SIZE> signature{};
  unsigned size = 0;
  if (!HMAC(digest, secret.data(), static_cast<int>(secret.size()),
            reinterpret_cast<const unsigned char*>(text.data()), text.size(),
            reinterpret_cast<unsigned char*>(signature.data()), &size))
    throw command_error{exit_code::failure, "OpenSSL cannot sign the token"};
  return text + "." + absl::WebSafeBase64Escape({signature.data(), size});
}

/// The claim `queen`. It is empty if no scope flag is set. Otherwise it has all
/// three lists, so that it means the same at every format level.
json_value scope_claim(const arguments& args, json::AllocatorType& allocator) {
  json_value scope{rapidjson::kObjectType};
  bool is_limited = false;
  for (auto [flag, member] :
       {std::pair{"queue", "queues"}, {"cg", "groups"}, {"kv", "kv"}}) {
    json_value patterns{rapidjson::kArrayType};
    for (auto& pattern : args.texts(flag)) {
      if (pattern.empty())
        throw command_error{exit_code::usage_error,
                            fmt::format("--{} must not be empty", flag)};
      patterns.PushBack(json_value{pattern, allocator}, allocator);
    }
    is_limited = is_limited || !patterns.Empty();
    client::set(scope, member, std::move(patterns), allocator);
  }
  if (!is_limited)
    scope.SetObject();
  return scope;
}

int create_token(command_context& ctx) {
  for (auto flag : {"sub", "role"})
    if (ctx.args.text(flag).empty())
      throw command_error{exit_code::usage_error,
                          fmt::format("--{} is required", flag)};
  json claims{rapidjson::kObjectType};
  auto& allocator = claims.GetAllocator();
  for (auto& claim : ctx.args.texts("claim")) {
    auto equals = claim.find('=');
    if (equals == 0 || equals == claim.npos)
      throw command_error{
        exit_code::usage_error,
        fmt::format("--claim must be name=value; got \"{}\"", claim)};
    client::set(claims, claim.substr(0, equals), claim.substr(equals + 1),
                allocator);
  }
  for (auto flag : {"sub", "role"})
    client::set(claims, flag, ctx.args.text(flag), allocator);
  const auto now_s = wall_clock() / 1'000'000;
  client::set(claims, "iat", json_value{now_s}, allocator);
  const auto lifetime_s = ctx.args.whole_seconds("expires");
  if (lifetime_s == 0)
    throw command_error{exit_code::usage_error,
                        "--expires must be above 0, because the broker rejects "
                        "a token that never expires"};
  client::set(claims, "exp", json_value{now_s + lifetime_s}, allocator);
  if (auto scope = scope_claim(ctx.args, allocator); !scope.ObjectEmpty())
    client::set(claims, "queen", std::move(scope), allocator);
  ctx.out.line(signed_token(ctx.args.text("algorithm"), signing_secret(ctx),
                            client::write_json(claims)));
  return 0;
}

/// The claims of a JWT, unverified; nothing for a token of another form.
std::optional<json> claims_of(const std::string& token) {
  auto begin = token.find('.') + 1;
  std::string text;
  if (begin == 0 ||
      !absl::WebSafeBase64Unescape(
        token.substr(begin, token.find('.', begin) - begin), &text))
    return std::nullopt;
  return client::read_json(text);
}

int show_identity(command_context& ctx) {
  auto response = ctx.get("/auth/me");
  auto& identity = response.body;
  auto& allocator = identity.GetAllocator();
  client::set(identity, "server", ctx.server_name(), allocator);
  if (auto claims = claims_of(ctx.connect_options().token)) {
    constexpr double year_10000_s = 253'402'300'800;
    auto expires_s = client::number_at(*claims, "exp");
    if (expires_s > 0 && expires_s < year_10000_s)
      client::set(identity, "expiresAt",
                  format_iso8601(static_cast<time_us>(expires_s * 1e6)),
                  allocator);
    if (auto scope = client::find(*claims, "queen"))
      client::set(identity, "scope", client::copy(*scope, allocator),
                  allocator);
  }
  ctx.out.object(identity,
                 {{"Server", "server"},
                  {"User", "user"},
                  {"Role", "role"},
                  {"Scope", "scope", column::data},
                  {"Expires", "expiresAt", column::time}},
                 response.text);
  return 0;
}

} // namespace

std::vector<command> token_commands() {
  auto repeatable = [](std::string_view name, std::string_view help,
                       std::string_view aliases = "") {
    return flag{.name = name,
                .type = flag_type::text,
                .help = help,
                .aliases = aliases,
                .repeatable = true};
  };
  return {
    {.name = "token", .help = "Manage tokens"},
    {.name = "token create",
     .help = "Print a token signed with the broker's JWT_SECRET",
     .flags = {{"sub", flag_type::text, "Name of the user or service"},
               {"role", flag_type::text,
                "Role: admin, read-write, read-only or write-only"},
               {"expires", flag_type::duration, "Lifetime", "30d"},
               repeatable("queue", "Allow the queues that match (repeatable)"),
               repeatable("cg",
                          "Allow the consumer groups that match (repeatable)",
                          "group"),
               repeatable("kv",
                          "Allow the KV namespaces that match (repeatable)"),
               repeatable("claim", "Additional claim as name=value, such as "
                                   "iss, aud or the tenant (repeatable)"),
               {"secret-file", flag_type::file,
                "File with the secret ($JWT_SECRET_FILE, or $JWT_SECRET)"},
               {"algorithm", flag_type::text, "Signature algorithm", "HS256", 0,
                "", "HS256 HS384 HS512"}},
     .run = &create_token,
     .details =
       "It contacts no broker. With --queue, --cg or --kv, the token grants "
       "only what they list. In a pattern, * matches any text.\n"
       "queenctl token create --sub billing --role read-write "
       "--queue 'orders.*' --cg billing"},
    {.name = "whoami",
     .help = "Show the user, role and scope of the current token",
     .run = &show_identity,
     .any_level = true},
  };
}

} // namespace queen::ctl
