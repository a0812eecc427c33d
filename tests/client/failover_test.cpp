// The client's retries and failover, against mock servers that inject faults.

#include "tests/client/mock_server.hpp"

#include "net/sdk/cpp/client.hpp"

#include <catch2/catch.hpp>

#include <set>

namespace failover_test {

using namespace queen;
using test::mock_request;
using test::mock_response;
using test::mock_server;

namespace {

client::options options_for(std::initializer_list<const mock_server*> servers) {
  client::options out;
  for (auto entry : servers)
    out.servers.push_back(
      {false, "127.0.0.1", std::to_string(entry->port()), ""});
  return out;
}

/// Returns `failure` for the first `count` requests, then succeeds.
mock_server::handler fail_first(int count, mock_response failure) {
  auto remaining = std::make_shared<std::atomic<int>>(count);
  return [=](const mock_request&) {
    return (*remaining)-- > 0 ? failure : mock_response{200, "{}", {}};
  };
}

const mock_response lost{0, {}, {}};
const mock_response no_leader{503, R"({"code":"no_leader"})", {}};

} // namespace

TEST_CASE("after a lost response the request is resent with the same key") {
  mock_server server{fail_first(2, lost)};
  client::client broker{options_for({&server})};
  CHECK(broker.post("/api/v1/push", R"({"items":[]})").status == 200);
  auto requests = server.requests();
  REQUIRE(requests.size() == 3);
  std::set<std::string> keys;
  for (auto& entry : requests) {
    keys.insert(entry.headers["idempotency-key"]);
    CHECK(entry.body == requests[0].body);
  }
  CHECK(keys.size() == 1);
  CHECK(keys.begin()->size() == 32);
  // The next request gets a new key.
  CHECK(broker.post("/api/v1/push", R"({"items":[]})").status == 200);
  CHECK(server.requests().back().headers["idempotency-key"] != *keys.begin());
}

TEST_CASE("a rollback after a lost response counts only if it is final") {
  const bool is_final = GENERATE(false, true);
  mock_server server{[&](const mock_request& request) {
    if (request.headers.at("queen-attempt") == "1")
      return lost;
    return mock_response{200, R"({"success":false})",
                         is_final ? "Queen-Final: true\r\n" : ""};
  }};
  client::client broker{options_for({&server})};
  CHECK(broker.post("/api/v1/transaction", "{}").status ==
        (is_final ? 200 : 0));
}

TEST_CASE("a request that is not idempotent is not resent") {
  mock_server server{fail_first(1, lost)};
  client::client broker{options_for({&server})};
  auto response = broker.post("/api/v1/traces", "{}");
  CHECK(response.status == 0);
  CHECK(response.how == client::attempt::end::lost);
  CHECK(server.requests().size() == 1);
  CHECK(server.requests()[0].headers.count("idempotency-key") == 0);
}

TEST_CASE("the replay of a dead letter by its id outlasts a failover") {
  for (const auto& failure : {lost, no_leader}) {
    mock_server server{fail_first(1, failure)};
    client::client broker{options_for({&server})};
    CHECK(broker.post("/api/v1/dlq/1/replay", "{}").status == 200);
    CHECK(server.requests().size() == 2);
  }
}

TEST_CASE("a seek is resent only if the broker has responded") {
  const bool responds = GENERATE(false, true);
  mock_server server{fail_first(1, responds ? no_leader : lost)};
  client::client broker{options_for({&server})};
  CHECK(broker.post("/api/v1/consumer-groups/g/queues/q/seek", "{}").status ==
        (responds ? 200 : 0));
}

TEST_CASE("a refused repeat of a write leaves its outcome unknown") {
  const bool writes = GENERATE(false, true);
  mock_server server{[](const mock_request& request) {
    return request.headers.at("queen-attempt").starts_with("1;")
             ? lost
             : mock_response{403, R"({"code":"forbidden"})", {}};
  }};
  client::client broker{options_for({&server})};
  const auto* path = writes ? "/api/v1/dlq/replay" : "/api/v1/fetch";
  CHECK(broker.post(path, "{}").status == (writes ? 0 : 403));
}

TEST_CASE("a request fails over when a server has no leader") {
  mock_server first{fail_first(100, no_leader)};
  mock_server second{fail_first(0, lost)};
  client::client broker{options_for({&first, &second})};
  CHECK(broker.get("/api/v1/resources/queues").status == 200);
  CHECK(first.requests().size() == 1);
  // Later requests go to the server that responded.
  CHECK(broker.get("/api/v1/resources/queues").status == 200);
  CHECK(first.requests().size() == 1);
  CHECK(second.requests().size() == 2);
}

TEST_CASE("an unreachable server is skipped") {
  mock_server running{fail_first(0, lost)};
  auto options = options_for({&running});
  uint16_t closed_port = 0;
  {
    mock_server stopped{fail_first(0, lost)};
    closed_port = stopped.port();
  }
  options.servers.insert(options.servers.begin(),
                         {false, "127.0.0.1", std::to_string(closed_port), ""});
  CHECK(client::client{options}.post("/api/v1/traces", "{}").status == 200);
  options.servers.pop_back();
  auto refused = client::client{options}.get("/health");
  CHECK(refused.status == 0);
  CHECK(refused.why.find("refused") != refused.why.npos);
}

TEST_CASE("the client reconnects after the server closes an idle connection") {
  std::atomic<bool> close{true};
  mock_server server{[&](const mock_request&) {
    return mock_response{200, "{}", close ? "Connection: close\r\n" : ""};
  }};
  client::client broker{options_for({&server})};
  // This holds even for a request that must not be resent.
  for (int i = 0; i < 3; ++i)
    CHECK(broker.post("/api/v1/traces", "{}").status == 200);
  CHECK(server.requests().size() == 3);
}

TEST_CASE("a request ends on timeout or interruption") {
  std::atomic<bool> release{false};
  mock_server server{[&](const mock_request&) {
    while (!release)
      std::this_thread::yield();
    return mock_response{};
  }};
  auto options = options_for({&server});
  SECTION("timeout") {
    client::request slow{"GET", "/slow"};
    slow.patience = client::milliseconds{50};
    slow.retried = false;
    auto response = client::client{options}.call(slow);
    CHECK(response.status == 0);
    CHECK(response.why.find("timed out") != response.why.npos);
  }
  SECTION("interruption") {
    std::atomic<bool> stop{false};
    options.connect.stop = &stop;
    std::thread interrupter{[&] {
      while (server.requests().empty())
        std::this_thread::yield();
      stop = true;
    }};
    client::request slow{"GET", "/slow"};
    slow.grace = client::milliseconds{GENERATE(0, 20)};
    auto response = client::client{options}.call(slow);
    CHECK(response.status == 0);
    CHECK(response.why.find("interrupted") != response.why.npos);
    interrupter.join();
  }
  release = true;
}

TEST_CASE("a stopped client sends only requests that have a grace period") {
  mock_server server{fail_first(0, lost)};
  std::atomic<bool> stop{false};
  auto options = options_for({&server});
  options.connect.stop = &stop;
  client::client broker{options};
  auto connected = GENERATE(false, true);
  if (connected)
    REQUIRE(broker.get("/auth/me").status == 200);
  stop = true;
  auto response = broker.call({"DELETE", "/api/v1/dlq"});
  CHECK(response.status == 0);
  CHECK(response.how == client::attempt::end::not_sent);
  CHECK(server.requests().size() == (connected ? 1 : 0));
  client::request last{"POST", "/api/v1/ack"};
  last.grace = last.patience;
  CHECK(broker.call(last).body == "{}");
}

TEST_CASE("empty and large response bodies are read completely") {
  std::string large(20U << 20U, 'x');
  mock_server server{std::map<std::string, mock_response>{
    {"GET /empty", {204, "", ""}}, {"GET /large", {200, large, ""}}}};
  client::client broker{options_for({&server})};
  CHECK(broker.get("/empty").status == 204);
  CHECK(broker.get("/large").body == large);
  CHECK(broker.get("/empty").status == 204);
}

} // namespace failover_test
