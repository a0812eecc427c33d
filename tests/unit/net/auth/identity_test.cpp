// Tokens and key sets as identity providers issue them.

#include "net/auth/key_source.hpp"
#include "net/auth/token_cache.hpp"
#include "net/http/server.hpp"
#include "tests/support/tokens.hpp"

#include <catch2/catch.hpp>

namespace identity_test {

namespace {

using namespace queen::net;
using queen::test::signer;

std::string key_set_of(const signer& key) {
  return R"({"keys":[)" + key.jwk() + "]}";
}

token_rules any_algorithm() {
  token_rules rules;
  rules.algorithm = "auto";
  return rules;
}

bool accepted(const std::variant<identity, denial>& checked) {
  return std::holds_alternative<identity>(checked);
}

} // namespace

TEST_CASE("ES256, ES384 and PS256 verify with a key set or a PEM key") {
  const auto kind =
    GENERATE(signer::kind::p256, signer::kind::p384, signer::kind::rsa_pss);
  const signer key{kind, "a"}, forger{kind, "a"};
  const std::vector<token_key> pem{*token_key::from_pem(key.public_pem())};
  const std::vector<token_key> set = *read_key_set(key_set_of(key));
  for (const auto& keys : {set, pem}) {
    CHECK(accepted(check_token(key.sign("{}"), keys, any_algorithm(), 0)));
    CHECK_FALSE(
      accepted(check_token(forger.sign("{}"), keys, any_algorithm(), 0)));
    CHECK_FALSE(
      accepted(check_token(key.sign("{}") + "AAAA", keys, any_algorithm(), 0)));
  }
}

TEST_CASE("roles come from nested claims and scopes, and a literal name wins") {
  auto roles = [](const char* claim, const char* claims) {
    token_rules rules;
    rules.roles_claim = claim;
    return std::get<identity>(check_token(signer{"s"}.sign(claims),
                                          {token_key::secret("s")}, rules, 0))
      .roles;
  };
  CHECK(roles("a.b.c", R"({"a":{"b":{"c":["admin"]}}})") == role::admin);
  CHECK(roles("a.b", R"({"a":{"b":["admin"]},"a.b":["read-only"]})") ==
        role::read_only);
  CHECK(roles("a.b", R"({"a":"admin"})") == role::none);
  CHECK(roles("scope", R"({"scope":"openid admin"})") == role::admin);
  CHECK(roles("roles", R"({"role":"not admin"})") == role::none);
}

TEST_CASE(
  "a cached token stops working when it expires or its key is withdrawn") {
  const auto token = signer{"s"}.sign(R"({"exp":100})");
  auto keys_of = [](const char* secret) {
    return std::make_shared<const std::vector<token_key>>(
      1, token_key::secret(secret));
  };
  const auto keys = keys_of("s");
  const token_rules rules;
  token_cache cache;
  CHECK(accepted(cache.check(token, keys, rules, 0)));
  CHECK(cache.size() == 1);
  CHECK(accepted(cache.check(token, keys, rules, 99 + rules.skew_s)));
  CHECK_FALSE(accepted(cache.check(token, keys, rules, 100 + rules.skew_s)));
  CHECK(accepted(cache.check(token, keys, rules, 0)));
  CHECK_FALSE(accepted(cache.check(token, keys_of("other"), rules, 0)));
  for (size_t i = 0; i <= token_cache::entries_max; ++i)
    cache.check(signer{"s"}.sign(R"({"n":)" + std::to_string(i) + "}"), keys,
                rules, 0);
  CHECK(cache.size() <= token_cache::entries_max);
}

TEST_CASE("a token's signature is verified only at its first use") {
  const auto kind = GENERATE(signer::kind::p256, signer::kind::rsa_pss);
  const signer key{kind, "a"};
  const auto token = key.sign(R"({"sub":"first"})");
  const auto keys = std::make_shared<std::vector<token_key>>(
    1, *token_key::from_pem(key.public_pem()));
  const auto rules = any_algorithm();
  token_cache cache;
  REQUIRE(accepted(cache.check(token, keys, rules, 0)));
  // The cache compares key lists by address, so it misses this change. From
  // here on, every verification fails.
  keys->clear();
  CHECK(accepted(cache.check(token, keys, rules, 1)));
  CHECK_FALSE(
    accepted(cache.check(key.sign(R"({"sub":"second"})"), keys, rules, 1)));
}

TEST_CASE("a key set is fetched through a redirect, and an empty one counts") {
  asio::io_context io{1};
  std::string published = key_set_of(signer{signer::kind::p256, "a"}), host;
  server_options options;
  options.address = "127.0.0.1";
  http_server provider{
    io, options, [&](http_request&& request, const responder& client) {
      host = request.header("host").value_or("");
      CHECK(request.header("user-agent"));
      client.send(request.path() == "/keys/"
                    ? http_response{200, published, {}}
                    : http_response{301, "", {{"Location", "/keys/"}}});
    }};
  const auto authority = "127.0.0.1:" + std::to_string(*provider.listen());
  key_locations locations;
  locations.url = "http://" + authority + "/keys";
  locations.fetch_timeout = std::chrono::minutes{1};
  const auto source = *key_source::open(io, locations);
  auto reloads_to = [&](size_t count) {
    source->reload(std::chrono::steady_clock::now());
    for (int i = 0; i < 6000 && source->keys()->size() != count; ++i)
      io.run_one_for(std::chrono::milliseconds{10});
    return source->keys()->size() == count;
  };
  CHECK(reloads_to(1));
  CHECK(host == authority);
  published = R"({"keys":[]})";
  CHECK(reloads_to(0));
}

TEST_CASE("a redirect never leads from https to http") {
  const auto from = *parse_key_set_url("https://id.example/a/keys");
  CHECK_FALSE(redirect_target(from, "http://id.example/keys"));
  CHECK(redirect_target(from, "other").value().path == "/a/other");
  CHECK(redirect_target(from, "//cdn.example/k").value().host == "cdn.example");
}

} // namespace identity_test
