// Fetching keys from a mock identity provider on 127.0.0.1.

#include "net/auth/authorizer.hpp"
#include "net/http/server.hpp"
#include "tests/support/tokens.hpp"

#include <catch2/catch.hpp>

namespace key_source_test {

using namespace queen;
using namespace queen::net;
using queen::test::signer;

namespace {

struct provider {
  asio::io_context io{1};
  std::string keys;
  int fetches = 0;
  http_server server;
  uint16_t port = 0;

  provider()
    : server(io, options(), [this](http_request&& request, responder client) {
        ++fetches;
        client.send(request.path() == "/keys" ? http_response{200, keys, {}}
                                              : http_response{404, "{}", {}});
      }) {
    auto listening = server.listen();
    REQUIRE(listening);
    port = *listening;
  }
  static server_options options() {
    server_options out;
    out.address = "127.0.0.1";
    return out;
  }
  void publish(const signer& key) { keys = R"({"keys":[)" + key.jwk() + "]}"; }

  key_locations locations(const std::string& path = "/keys") const {
    key_locations out;
    out.url = "http://127.0.0.1:" + std::to_string(port) + path;
    return out;
  }
  template <class Done>
  void run_until(Done done) {
    for (int n = 0; n < 10000 && !done(); ++n)
      io.run_one_for(std::chrono::milliseconds{10});
    REQUIRE(done());
  }
};

constexpr auto start = key_source::time_point{std::chrono::hours{1}};

} // namespace

TEST_CASE("keys are fetched at startup and again after the refresh interval") {
  provider issuer;
  signer first{signer::kind::rsa, "a"}, second{signer::kind::rsa, "b"};
  issuer.publish(first);
  auto keys = key_source::open(issuer.io, issuer.locations());
  REQUIRE(keys);
  CHECK((*keys)->keys()->empty());
  (*keys)->tick(start);
  issuer.run_until([&] { return (*keys)->keys()->size() == 1; });
  CHECK((*keys)->keys()->at(0).id() == "a");
  issuer.publish(second);
  (*keys)->tick(start + std::chrono::seconds{3599});
  (*keys)->tick(start + std::chrono::seconds{3600});
  issuer.run_until([&] { return (*keys)->keys()->at(0).id() == "b"; });
  CHECK(issuer.fetches == 2);
}

TEST_CASE("a failed fetch leaves the keys unchanged") {
  provider issuer;
  auto keys = key_source::open(issuer.io, issuer.locations("/other"));
  REQUIRE(keys);
  bool done = false;
  (*keys)->refresh_for_unknown_key(start,
                                   [&](bool refreshed) { done = refreshed; });
  issuer.run_until([&] { return done; });
  CHECK((*keys)->keys()->empty());
}

TEST_CASE("a token with an unknown key id triggers one rate-limited fetch") {
  provider issuer;
  signer first{signer::kind::rsa, "a"}, second{signer::kind::rsa, "b"},
    unknown{signer::kind::rsa, "c"};
  issuer.publish(first);
  auto keys = key_source::open(issuer.io, issuer.locations());
  REQUIRE(keys);
  auth_settings settings;
  settings.rules.algorithm = "auto";
  settings.public_paths = {"/", "/open/"};
  authorizer auth{issuer.io, *keys, settings};
  auto status = [&](const signer& key, int seconds, std::string path = "/x") {
    http_request request;
    request.target = std::move(path);
    request.headers = {
      {"authorization", "Bearer " + key.sign(R"({"role":"read-only"})")}};
    std::optional<unsigned> out;
    auth.authorize(request, access_level::read_only,
                   {1'800'000'000, start + std::chrono::seconds{seconds}},
                   [&](auto decision) {
                     auto denied = std::get_if<denial>(&decision);
                     out = denied ? denied->status : 200;
                   });
    issuer.run_until([&] { return out.has_value(); });
    return *out;
  };
  CHECK(status(first, 0) == 200);
  issuer.publish(second);
  CHECK(status(second, 1) == 401); // the last fetch is too recent
  CHECK(status(second, 6) == 200);
  auto fetches_before = issuer.fetches;
  CHECK(status(unknown, 7) == 401);
  CHECK(status(unknown, 8) == 401);
  CHECK(issuer.fetches == fetches_before);
  CHECK(status(unknown, 9, "/open/page") == 200);
  CHECK(status(unknown, 9, "/") == 200);
}

TEST_CASE("a token whose key may exist gets 503 while fetches fail") {
  using std::chrono::seconds;
  provider issuer;
  const signer first{signer::kind::p256, "a"}, second{signer::kind::p256, "b"};
  auto keys = *key_source::open(issuer.io, issuer.locations());
  auth_settings settings;
  settings.rules.algorithm = "auto";
  authorizer auth{issuer.io, keys, settings};
  auto status = [&](const std::string& token, int at_s) {
    http_request request;
    request.target = "/x";
    request.headers = {{"authorization", "Bearer " + token}};
    std::optional<unsigned> out;
    auth.authorize(request, access_level::read_only,
                   {1'800'000'000, start + seconds{at_s}}, [&](auto decision) {
                     auto denied = std::get_if<denial>(&decision);
                     out = denied ? render_denial(*denied).status : 200;
                   });
    issuer.run_until([&] { return out.has_value(); });
    return *out;
  };
  const std::string claims = R"({"role":"read-only"})";
  issuer.keys = GENERATE("maintenance", R"({"keys":[]})");
  CHECK(status(first.sign(claims), 0) == 503);
  CHECK(status(first.sign(claims), 1) == 503); // without another fetch
  CHECK(status("malformed", 1) == 401);
  CHECK_FALSE(keys->is_ready());

  issuer.publish(first);
  keys->tick(start + seconds{2});
  issuer.run_until([&] { return keys->is_ready(); });
  CHECK(status(second.sign(claims), 10) == 401);

  issuer.keys = "maintenance";
  CHECK(status(second.sign(claims), 20) == 503);
  CHECK(status(first.sign(claims), 20) == 200);
  CHECK(status(signer{signer::kind::p256, "a"}.sign(claims), 20) == 401);
  CHECK(keys->is_ready());
}

TEST_CASE("a key set URL must be http or https") {
  auto address = parse_key_set_url("https://id.example/keys?x=1");
  REQUIRE(address);
  CHECK(address->tls);
  CHECK(address->host == "id.example");
  CHECK(address->port == "443");
  CHECK(address->path == "/keys?x=1");
  CHECK(parse_key_set_url("http://127.0.0.1:8080")->port == "8080");
  CHECK(parse_key_set_url("http://127.0.0.1:8080")->path == "/");
  CHECK(parse_key_set_url("http://[::1]:81/k")->host == "[::1]");
  CHECK(parse_key_set_url("https://id.example/k?a[]=b|c")->path ==
        "/k?a%5B%5D=b%7Cc");
  for (auto invalid :
       {"", "id.example", "ftp://x", "http://", "http://a@b/", "http://a/b c"})
    CHECK_FALSE(parse_key_set_url(invalid));
}

} // namespace key_source_test
