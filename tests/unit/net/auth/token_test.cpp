// Token verification and identity extraction.

#include "net/auth/role_values.hpp"
#include "net/auth/token.hpp"
#include "tests/support/tokens.hpp"

#include <catch2/catch.hpp>

namespace token_test {

using namespace queen;
using namespace queen::net;
using queen::test::signer;

namespace {

constexpr int64_t now = 1'800'000'000;

struct verifier {
  std::vector<token_key> keys;
  token_rules rules;

  explicit verifier(const std::string& secret) {
    keys.push_back(token_key::secret(secret));
  }
  explicit verifier(std::vector<token_key> key_list, std::string algorithm)
    : keys(std::move(key_list)) {
    rules.algorithm = std::move(algorithm);
  }
  std::string outcome(const std::string& token) const {
    auto checked = check_token(token, keys, rules, now);
    auto denied = std::get_if<denial>(&checked);
    return denied ? denied->text : "good";
  }
  role roles(const std::string& token) const {
    auto checked = check_token(token, keys, rules, now);
    REQUIRE(std::holds_alternative<identity>(checked));
    return std::get<identity>(checked).roles;
  }
};

std::string time_claim(const char* claim, int64_t time) {
  return std::string{R"({")"} + claim + "\":" + std::to_string(time) + "}";
}

std::vector<token_key> set_of(const signer& a, const signer& b) {
  auto set =
    read_key_set(R"({"keys":[{"kty":"EC"},)" + a.jwk() + "," + b.jwk() + "]}");
  REQUIRE(set);
  REQUIRE(set->size() == 2);
  return *set;
}

} // namespace

TEST_CASE("token: only a signature with the secret is accepted") {
  verifier checker{"s3cret"};
  signer good{"s3cret"}, bad{"other"};
  CHECK(checker.outcome(good.sign("{}")) == "good");
  CHECK(checker.outcome(bad.sign("{}")) == "Invalid token signature");
  CHECK(checker.outcome(good.sign("{}", R"({"alg":"none"})")) ==
        "Unsupported token algorithm");
  CHECK(checker.outcome(good.sign("{}", R"({"alg":"HS512"})")) ==
        "Unsupported token algorithm");
  CHECK(checker.outcome(good.sign("{}", R"({"alg":"HS256","crit":["x"]})")) ==
        "Unsupported token algorithm");
  for (auto token :
       {"", "a", "a.b", "a.b.c", "a.b.c.d", "e30.e30.", "..", "bnVsbA.e30.e30"})
    CHECK(checker.outcome(token) != "good");
  auto token = good.sign("{}");
  for (size_t i = 0; i < token.size(); ++i) {
    auto changed = token;
    changed[i] = changed[i] == 'A' ? 'Q' : 'A';
    INFO(i);
    CHECK(checker.outcome(changed) != "good");
  }
}

TEST_CASE("token: exp, nbf and iat are checked with clock skew") {
  verifier checker{"s"};
  signer issuer{"s"};
  CHECK(checker.outcome(issuer.sign(time_claim("exp", now + 1))) == "good");
  CHECK(checker.outcome(issuer.sign(time_claim("exp", now - 29))) == "good");
  CHECK(checker.outcome(issuer.sign(time_claim("exp", now - 30))) ==
        "Token has expired");
  CHECK(checker.outcome(issuer.sign(R"({"exp":"soon"})")) ==
        "Token has expired");
  CHECK(checker.outcome(issuer.sign(time_claim("nbf", now + 30))) == "good");
  CHECK(checker.outcome(issuer.sign(time_claim("nbf", now + 31))) ==
        "Token not yet valid");
  CHECK(checker.outcome(issuer.sign(time_claim("iat", now + 31))) ==
        "Token issued in the future");
}

TEST_CASE("token: issuer and audience are checked") {
  verifier checker{"s"};
  signer issuer{"s"};
  checker.rules.issuer = "me";
  checker.rules.audience = "queen";
  CHECK(checker.outcome(issuer.sign(R"({"iss":"you","aud":"queen"})")) ==
        "Invalid token issuer");
  CHECK(checker.outcome(issuer.sign(R"({"iss":"me"})")) ==
        "Invalid token audience");
  CHECK(checker.outcome(issuer.sign(R"({"iss":"me","aud":["a","b"]})")) ==
        "Invalid token audience");
  CHECK(checker.outcome(issuer.sign(R"({"iss":"me","aud":["a","queen"]})")) ==
        "good");
}

TEST_CASE("token: roles by claim and by list") {
  verifier checker{"s"};
  signer issuer{"s"};
  CHECK(checker.roles(issuer.sign("{}")) == role::none);
  CHECK(checker.roles(issuer.sign(R"({"role":"admin"})")) == role::admin);
  CHECK(
    checker.roles(issuer.sign(R"({"roles":["x","read-only","write-only"]})")) ==
    (role::read_only | role::write_only));
  checker.rules.admin = {"boss", "chief"};
  CHECK(checker.roles(issuer.sign(R"({"role":"admin"})")) == role::none);
  CHECK(checker.roles(issuer.sign(R"({"role":"boss"})")) == role::admin);
  CHECK(checker.roles(issuer.sign(R"({"roles":["chief"]})")) == role::admin);
}

TEST_CASE("token: a role setting is a list, and still matches as a whole") {
  using values = std::vector<std::string>;
  CHECK(role_values("boss") == values{"boss"});
  CHECK(role_values("").empty());
  CHECK(role_values("a, b,,c") == values{"a", "b", "c", "a, b,,c"});
  CHECK(role_values("cn=ops,dc=example") == values{"cn=ops,dc=example"});
  CHECK(role_values(R"(["a,b","c"])") == values{"a,b", "c", R"(["a,b","c"])"});
  // Broken JSON grants nothing to its pieces.
  CHECK(role_values(R"(["a",b,"c"])") == values{R"(["a",b,"c"])"});
}

TEST_CASE("token: a scope claim that is configured is required") {
  verifier checker{"s"};
  signer issuer{"s"};
  checker.rules.scope_claim = "limits";
  CHECK(checker.outcome(issuer.sign(R"({"role":"admin"})")) != "good");
  CHECK(checker.outcome(issuer.sign(R"({"limits":{}})")) == "good");
}

TEST_CASE("token: the tenant claim is required when it is configured") {
  verifier checker{"s"};
  signer issuer{"s"};
  checker.rules.tenant_claim = "org";
  CHECK(checker.outcome(issuer.sign(
          R"({"org":"0190aaaa-0000-7000-8000-000000000001"})")) == "good");
  CHECK(checker.outcome(issuer.sign("{}")) == "Insufficient permissions");
}

TEST_CASE("token: a key of a set verifies only its own algorithms") {
  signer a{signer::kind::rsa, "a"}, b{signer::kind::ed25519, "b"},
    c{signer::kind::rsa, "c"}, nameless{signer::kind::rsa};
  verifier checker{set_of(a, b), "auto"};
  CHECK(checker.outcome(a.sign("{}")) == "good");
  CHECK(checker.outcome(b.sign("{}")) == "good");
  CHECK(checker.outcome(c.sign("{}")) == "Unknown key ID");
  CHECK(checker.outcome(nameless.sign("{}")) ==
        "Invalid token signature"); // tried with the first RSA key
  CHECK(checker.outcome(a.sign("{}", R"({"alg":"RS256"})")) == "good");
  CHECK(checker.outcome(b.sign("{}", R"({"alg":"RS256","kid":"b"})")) ==
        "Invalid token signature");
  // A public key must not be usable as an HMAC secret.
  signer forger{a.public_pem()};
  CHECK(checker.outcome(forger.sign("{}", R"({"alg":"HS256","kid":"a"})")) ==
        "Invalid token signature");
  checker.rules.algorithm = "RS256";
  CHECK(checker.outcome(b.sign("{}")) == "Unsupported token algorithm");
}

TEST_CASE("token: a key from a PEM file") {
  for (auto kind : {signer::kind::rsa, signer::kind::ed25519}) {
    signer issuer{kind};
    auto key = token_key::from_pem(issuer.public_pem());
    REQUIRE(key);
    verifier checker{{*key}, "auto"};
    CHECK(checker.outcome(issuer.sign("{}")) == "good");
  }
  CHECK_FALSE(token_key::from_pem("nothing"));
}

TEST_CASE("token: the Bearer scheme is optional and case-insensitive") {
  for (auto header : {"Bearer x", "bearer x", "BEARER  x", "x"})
    CHECK(bearer_token(header) == "x");
  CHECK(bearer_token("").empty());
}

TEST_CASE("access levels are not ordered") {
  using level = access_level;
  CHECK(permits(role::write_only, level::write_only));
  CHECK_FALSE(permits(role::write_only, level::read_only));
  CHECK_FALSE(permits(role::write_only, level::read_write));
  CHECK_FALSE(permits(role::read_only, level::write_only));
  CHECK(permits(role::read_write, level::write_only));
  CHECK_FALSE(permits(role::read_write, level::admin));
  CHECK(permits(role::admin, level::cluster));
  CHECK(permits(role::none, level::anonymous));
  CHECK_FALSE(permits(role::none, level::read_only));
}

} // namespace token_test
