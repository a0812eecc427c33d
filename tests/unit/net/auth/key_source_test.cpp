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

/// A node that has fetched the key `first` for a request at second 0.
struct rotation {
  provider issuer;
  const signer first{signer::kind::p256, "a"}, second{signer::kind::p256, "b"},
    unknown{signer::kind::p256, "c"};
  std::shared_ptr<key_source> keys =
    *key_source::open(issuer.io, issuer.locations());
  authorizer auth{issuer.io, keys, settings()};
  using pending_status = std::shared_ptr<unsigned>;

  rotation() {
    issuer.publish(first);
    REQUIRE(await(send(first, 0)) == 200);
    issuer.publish(second);
  }
  static auth_settings settings() {
    auth_settings out;
    out.rules.algorithm = "auto";
    return out;
  }
  pending_status send(const signer& key, int at_s,
                      access_level required = access_level::read_only,
                      size_t body_bytes = 0) {
    http_request request;
    request.target = "/x";
    request.headers = {
      {"authorization", "Bearer " + key.sign(R"({"role":"read-only"})")}};
    request.body = std::make_shared<const std::string>(body_bytes, ' ');
    auto status = std::make_shared<unsigned>(0);
    auth.authorize(request, required,
                   {1'800'000'000, start + std::chrono::seconds{at_s}},
                   [status](auto decision) {
                     auto denied = std::get_if<denial>(&decision);
                     *status = denied ? denied->status : 200;
                   });
    return status;
  }
  void tick(int at_s) {
    issuer.io.poll();
    keys->tick(start + std::chrono::seconds{at_s});
  }
  unsigned await(const pending_status& status) {
    issuer.run_until([&] { return *status != 0; });
    return *status;
  }
};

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
  (*keys)->refresh_for_unknown_key(start, true, [&](auto) { done = true; });
  issuer.run_until([&] { return done; });
  CHECK((*keys)->keys()->empty());
}

TEST_CASE_METHOD(rotation, "unknown keys wait for one rate-limited fetch") {
  const auto valid = send(second, 1), invalid = send(unknown, 2);
  tick(4);
  CHECK(await(send(unknown, 4, access_level::anonymous)) == 200);
  CHECK(issuer.fetches == 1);
  tick(5);
  CHECK(await(valid) == 200);
  CHECK(await(invalid) == 401);
  CHECK(issuer.fetches == 2);
}

TEST_CASE_METHOD(rotation, "an earlier fetch admits a token but rejects none") {
  send(second, 6);
  const auto known = send(second, 7), published_later = send(unknown, 7);
  CHECK(await(known) == 200);
  issuer.publish(unknown);
  tick(11);
  CHECK(await(published_later) == 200);
}

TEST_CASE_METHOD(rotation, "requests that cannot wait for a fetch get 503") {
  CHECK(await(send(second, 1, access_level::read_only, 20'000)) == 503);
  for (int held = 0; held < 256; ++held)
    send(unknown, 1);
  CHECK(await(send(second, 1)) == 503);
  CHECK(await(send(second, 5)) == 200);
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
