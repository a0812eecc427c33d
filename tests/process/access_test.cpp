// Tokens, roles and TLS over real connections.

#include "tests/support/broker.hpp"
#include "tests/support/tokens.hpp"

#include <catch2/catch.hpp>

#include <csignal>
#include <cstdlib>
#include <fstream>
#include <thread>

namespace access_test {

using namespace queen::test;

namespace {

constexpr const char* secret = "a secret of the tests";

std::string auth_header(const std::string& token) {
  return "Authorization: Bearer " + token + "\r\n";
}

broker::environment with_tokens(broker::environment extra = {}) {
  extra["JWT_ENABLED"] = "true";
  extra.try_emplace("JWT_SECRET", secret);
  return extra;
}

} // namespace

TEST_CASE("an unknown path needs a token, and the probes do not") {
  broker node{with_tokens()};
  auto api = node.connect();
  auto get_as = [&](const std::string& role) {
    return api.call(
      "GET", "/no/such/route", {},
      auth_header(signer{secret}.sign(R"({"role":")" + role + "\"}")));
  };
  CHECK(api.get("/no/such/route").status == 401);
  CHECK(get_as("read-only").body ==
        R"({"error":"Insufficient permissions","code":"forbidden"})");
  CHECK(get_as("read-write").status == 404);
  for (auto path : {"/health", "/livez"})
    CHECK(api.get(path).status == 200);
}

TEST_CASE("a token's subject appears as producerSub and in /auth/me") {
  broker node{with_tokens()};
  auto api = node.connect();
  signer provider{secret};
  auto token =
    auth_header(provider.sign(R"({"sub":"shop","role":"read-write"})"));
  CHECK(api
          .call("POST", "/api/v1/push",
                R"({"items":[{"queue":"q","payload":1,"producerSub":"x"}]})",
                token)
          .status == 400);
  CHECK(api
          .call("POST", "/api/v1/push",
                R"({"items":[{"queue":"q","payload":1}]})", token)
          .status == 201);
  auto popped = api.call("GET", "/api/v1/pop/queue/q", {}, token).json();
  CHECK(popped["messages"][0]["producerSub"] == "shop");
  auto identity = api.call("GET", "/auth/me", {}, token).json();
  CHECK(identity["user"] == "shop");
  CHECK(identity["role"] == "read-write");
  auto anonymous = api.get("/auth/me");
  CHECK(anonymous.status == 401);
  CHECK(anonymous.json()["code"] == "auth_required");
}

TEST_CASE("a request runs in the tenant of its token") {
  broker node{with_tokens({{"JWT_TENANT_CLAIM", "org"}})};
  auto api = node.connect();
  signer provider{secret};
  auto token_of = [&](int tenant) {
    return auth_header(provider.sign(
      R"({"role":"admin","org":"0190aaaa-0000-7000-8000-00000000000)" +
      std::to_string(tenant) + "\"}"));
  };
  CHECK(api
          .call("POST", "/api/v1/push",
                R"({"items":[{"queue":"q","payload":1}]})", token_of(1))
          .status == 201);
  auto queues = [&](int tenant) {
    return api.call("GET", "/api/v1/resources/queues", {}, token_of(tenant))
      .json()["queues"]
      .Size();
  };
  CHECK(queues(1) == 1);
  CHECK(queues(2) == 0);
  auto foreign =
    token_of(1) + "x-queen-tenant: 0190aaaa-0000-7000-8000-000000000002\r\n";
  CHECK(api.call("GET", "/api/v1/resources/queues", {}, foreign).status == 403);
  CHECK(
    api.call("GET", "/api/v1/system/raft/membership", {}, token_of(1)).status ==
    403);
}

TEST_CASE("a changed key set file is reloaded") {
  signer first{signer::kind::rsa, "a"}, second{signer::kind::ed25519, "b"};
  broker node{with_tokens({{"JWT_SECRET", ""}, {"JWT_ALGORITHM", "auto"}}),
              broker::deferred{}};
  auto file = node.directory() + ".keys";
  auto write = [&](const signer& key) {
    std::ofstream{file + ".new"} << R"({"keys":[)" << key.jwk() << "]}";
    std::rename((file + ".new").c_str(), file.c_str());
  };
  auto failure = node.start_expecting_failure();
  CHECK(failure.second.find("JWT_SECRET") != std::string::npos);
  write(first);
  node.change(with_tokens({{"JWT_SECRET", ""},
                           {"JWT_ALGORITHM", "auto"},
                           {"JWT_JWKS_FILE", file},
                           {"JWT_AUDIENCE", "any"}}));
  node.start();
  auto api = node.connect();
  auto status = [&](const signer& key) {
    return api
      .call("GET", "/status", {},
            auth_header(key.sign(R"({"role":"read-only"})")))
      .status;
  };
  CHECK(status(first) == 200);
  CHECK(status(second) == 401);
  write(second);
  for (int n = 0; n < 1000 && status(second) != 200; ++n)
    std::this_thread::sleep_for(std::chrono::milliseconds{10});
  CHECK(status(second) == 200);
  CHECK(status(first) == 401);
  std::remove(file.c_str());
}

TEST_CASE("clients connect over TLS with the node's certificate") {
  broker node{{}, broker::deferred{}};
  auto files = node.directory() + ".tls";
  auto command =
    "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 "
    "-nodes -days 2 -subj /CN=localhost -addext "
    "subjectAltName=IP:127.0.0.1 -keyout " +
    files + ".key -out " + files + ".crt 2>/dev/null";
  REQUIRE(std::system(command.c_str()) == 0);
  node.change(
    {{"QUEEN_TLS_CERT", files + ".crt"}, {"QUEEN_TLS_KEY", files + ".key"}});
  node.launch();
  auto address = "127.0.0.1:" + std::to_string(node.port());
  auto curl = "curl -s --retry 100 --retry-delay 0 --retry-max-time 30 "
              "--retry-connrefused --cacert " +
              files + ".crt https://" + address;
  // A body that spans several TLS records, in both directions.
  auto script =
    "set -eu\n" + curl + "/health | jq -e '.status == \"healthy\"'\n" +
    "head -c 200000 /dev/zero | tr '\\0' x | "
    "jq -Rs '{items:[{queue:\"q\",payload:.}]}' | " +
    curl + "/api/v1/push -d @- | jq -e '.[0].status == \"queued\"'\n" + curl +
    "/api/v1/pop/queue/q | "
    "jq -e '.messages[0].data | length == 200000'\n" +
    "! curl -s http://" + address + "/health\n";
  auto file = node.directory() + ".sh";
  std::ofstream{file} << script;
  CHECK(std::system(("bash '" + file + "' >/dev/null").c_str()) == 0);
  for (auto suffix : {".tls.key", ".tls.crt", ".sh"})
    std::remove((node.directory() + suffix).c_str());
}

TEST_CASE("a PEM key implies the algorithm, and metrics need a token") {
  const signer key{signer::kind::p256};
  broker node{{{"JWT_ENABLED", "true"}, {"JWT_PUBLIC_KEY", key.public_pem()}}};
  auto api = node.connect();
  const auto token = auth_header(key.sign(R"({"role":"read-only"})"));
  for (const auto* path : {"/metrics", "/metrics/prometheus"}) {
    CHECK(api.get(path).body ==
          R"({"error":"Authentication required","code":"auth_required"})");
    CHECK(api.call("GET", path, "", auth_header("x")).body ==
          R"({"error":"Bad token header","code":"invalid_token"})");
    CHECK(api.call("GET", path, "", token).status == 200);
  }
}

TEST_CASE("SIGHUP does not stop a node") {
  broker node;
  REQUIRE(::kill(node.pid(), SIGHUP) == 0);
  CHECK(node.connect().get("/health").status == 200);
  CHECK(node.terminate() == 0);
}

} // namespace access_test
