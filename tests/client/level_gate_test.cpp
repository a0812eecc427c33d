// The format level that both HTTP clients require, against mock servers.

#include "tests/client/mock_server.hpp"

#include "net/sdk/cpp/client.hpp"

#include <queen/client.hpp>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include <future>

namespace level_gate_test {

namespace http = queen::client;
using queen::test::mock_request;
using queen::test::mock_response;
using queen::test::mock_server;
using targets = std::vector<std::string>;

namespace {

mock_response health_at(int level, int status = 200) {
  return {status, fmt::format(R"({{"raft":{{"clusterVersion":{}}}}})", level)};
}

/// Like release 0.11.0, it serves every request whatever its header says.
struct mock_node {
  explicit mock_node(const std::function<mock_response()>& health)
    : server(
        [health](const mock_request& request) {
          return request.target == "/health" ? health()
                                             : mock_response{200, "{}"};
        },
        false) {}

  http::server address() const {
    return {false, "127.0.0.1", std::to_string(server.port()), ""};
  }

  targets received() const {
    targets paths;
    for (const auto& request : server.requests())
      paths.push_back(request.target);
    return paths;
  }

  mock_server server;
};

http::options options_for(std::vector<http::server> servers) {
  http::options options;
  options.servers = std::move(servers);
  return options;
}

} // namespace

TEST_CASE("below level 11 a call sends nothing, and succeeds after the raise") {
  std::atomic<int> level{10};
  const mock_node node{[&] { return health_at(level); }};
  const queen::sdk::client broker{node.address().text()};
  CHECK_THROWS_MATCHES(
    broker.call("POST", "/a"), queen::sdk::error,
    Catch::Message("the cluster is at format level 10, but this SDK needs "
                   "level 11: upgrade every node to 0.12.0, then run "
                   "`queenctl cluster format 11`"));
  CHECK(broker.call("GET", "/health") == health_at(10).body);
  level = 11;
  broker.call("POST", "/a");
  broker.call("GET", "/b");
  CHECK(node.received() ==
        targets{"/health", "/health", "/health", "/a", "/b"});
  for (const auto& request : node.server.requests())
    CHECK(request.headers.contains("queen-level") ==
          (request.target != "/health"));
}

TEST_CASE("the level check has a request's token, but not its identity") {
  const mock_node node{[] { return health_at(12, 503); }};
  auto options = options_for({node.address()});
  options.token = "secret";
  options.worker = "w";
  CHECK(http::client{options}.post("/api/v1/push", "{}").status == 200);
  const auto requests = node.server.requests();
  REQUIRE(requests.size() == 2);
  CHECK(requests[0].headers.at("authorization") == "Bearer secret");
  for (const auto* name : {"idempotency-key", "queen-attempt", "queen-worker"})
    CHECK_FALSE(requests[0].headers.contains(name));
  CHECK(requests[1].headers.at("queen-level") == "11");
}

TEST_CASE("a node that shows no sufficient level is left, with no doubt") {
  const auto health =
    GENERATE(mock_response{0}, mock_response{502, "bad gateway"},
             mock_response{200, "{}"}, health_at(10, 503));
  const mock_node unready{[&] { return health; }};
  const mock_node ready{[] { return health_at(11); }};
  http::client broker{options_for({unready.address(), ready.address()})};
  // This route is never repeated after an attempt that may have applied.
  CHECK(broker.post("/api/v1/traces", "{}").status == 200);
  CHECK_FALSE(std::ranges::contains(unready.received(), "/api/v1/traces"));
}

TEST_CASE("a command waits for its only node to finish starting") {
  std::atomic<int> checks{0};
  const mock_node node{
    [&] { return ++checks < 3 ? health_at(0, 503) : health_at(11); }};
  CHECK(http::client{options_for({node.address()})}.get("/a").status == 200);
  CHECK(node.received() == targets{"/health", "/health", "/health", "/a"});
}

TEST_CASE("a token that the level check cannot use is reported") {
  const mock_node node{[] {
    return mock_response{401, R"({"code":"invalid_token"})"};
  }};
  CHECK(http::client{options_for({node.address()})}.get("/a").status == 401);
  CHECK(node.received() == targets{"/health"});
}

TEST_CASE("concurrent calls share one level check, and can leave it") {
  std::promise<void> arrived, released;
  const auto release = released.get_future().share();
  const mock_node node{[&] {
    arrived.set_value();
    release.wait();
    return health_at(11);
  }};
  auto options = options_for({node.address()});
  std::vector<std::future<int>> calls(4);
  for (auto& call : calls)
    call = std::async(std::launch::async, [options] {
      return http::client{options}.get("/a").status;
    });
  arrived.get_future().wait();
  const std::atomic<bool> stop{true};
  options.connect.stop = &stop;
  CHECK(http::client{options}.get("/b").was_interrupted);
  released.set_value();
  for (auto& call : calls)
    CHECK(call.get() == 200);
  CHECK(node.received() == targets{"/health", "/a", "/a", "/a", "/a"});
}

} // namespace level_gate_test
