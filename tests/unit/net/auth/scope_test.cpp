// The `queen` claim and its patterns.

#include "net/auth/scope_claim.hpp"

#include <catch2/catch.hpp>
#include <rapidjson/document.h>

namespace scope_test {

namespace {

using namespace queen;
using domain::matches_pattern;

result<domain::token_scope> scope_in(const std::string& claims,
                                     std::string_view name = "queen") {
  rapidjson::Document document;
  REQUIRE_FALSE(document.Parse(claims).HasParseError());
  auto scope = net::read_scope_claim(document, name);
  if (!scope)
    return scope.reason();
  return net::granted_scope(scope->value_or(domain::token_scope::patterns{}));
}

} // namespace

TEST_CASE("a star matches any bytes and everything else matches itself") {
  for (const auto* name : {"orders.", "orders.eu", "orders.a.b"})
    CHECK(matches_pattern("orders.*", name));
  for (const auto* name : {"orders", "ordersXeu", "x.orders.eu", "Orders.eu"})
    CHECK_FALSE(matches_pattern("orders.*", name));
  CHECK_FALSE(matches_pattern("orders", "orders.eu"));
  CHECK_FALSE(matches_pattern("a?c", "abc"));
  CHECK(matches_pattern("*.eu.*-dlq", "a.eu.eu.b-dlq-dlq"));
  CHECK(matches_pattern("a**b", "ab"));
  // The literals around a star may not overlap.
  CHECK_FALSE(matches_pattern("ab*ba", "aba"));
  CHECK_FALSE(matches_pattern("*ab*ba", "aba"));
}

TEST_CASE("a scope grants only what it lists") {
  const auto scope = scope_in(R"({"queen":{"queues":["a","b.*"],"kv":[]}})");
  REQUIRE(scope);
  CHECK(scope->allows_queue("a"));
  CHECK(scope->allows_queue("b.c"));
  CHECK_FALSE(scope->allows_queue("c"));
  CHECK_FALSE(scope->allows_group("any"));
  CHECK_FALSE(scope->allows_namespace("any"));
  for (const auto* claims :
       {"{}", R"({"queen":{}})",
        R"({"queen":{"queues":["*"],"groups":["a","*"],"kv":["*"]}})"})
    CHECK_FALSE(scope_in(claims)->is_limited());
}

TEST_CASE("a malformed scope claim invalidates the token") {
  std::string too_many = R"({"kv":["a")";
  for (int i = 0; i < 256; ++i)
    too_many += R"(,"a")";
  for (const std::string& claim : std::vector<std::string>{
         "null", "[]", R"("orders.*")", R"("")", R"("[]")", R"("\"{}\"")",
         R"("{}\u0000x")", R"("{\"queue\":[]}")", R"({"queue":["a"]})",
         R"({"queues":"a"})", R"({"queues":null})", R"({"queues":[1]})",
         R"({"groups":[""]})", R"({"kv":["a"],"kv":["*"]})",
         R"({"kv":["a"]},"queen":{})", too_many + "]}"}) {
    INFO(claim);
    const auto scope = scope_in(R"({"queen":)" + claim + "}");
    REQUIRE_FALSE(scope);
    CHECK(scope.reason().code == errc::invalid_token);
  }
}

TEST_CASE("the scope may be JSON text, under another name or a dotted path") {
  for (const auto* claims :
       {R"({"ext.limits":{"queues":["a"]}})",
        R"({"ext":{"limits":"{\"queues\":[\"a\"]}"},"queen":{}})",
        R"({"ext":1,"queen":"{\"queues\":[\"a\"]}"})"}) {
    INFO(claims);
    const auto scope = scope_in(claims, "ext.limits");
    REQUIRE(scope);
    CHECK(scope->allows_queue("a"));
    CHECK_FALSE(scope->allows_queue("b"));
  }
  CHECK_FALSE(
    scope_in(R"({"ext":{"limits":{}},"ext.limits":{}})", "ext.limits"));
}

} // namespace scope_test
