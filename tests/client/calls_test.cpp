// What the client does when calls go wrong, against servers that make them.

#include "tests/client/mock_server.hpp"

#include "net/client/client.hpp"

#include <catch2/catch.hpp>

#include <set>

using namespace queen;
using test::mock_answer;
using test::mock_request;
using test::mock_server;

namespace {

client::options to(std::initializer_list<const mock_server*> servers) {
  client::options out;
  for (auto each : servers)
    out.servers.push_back(
      {false, "127.0.0.1", std::to_string(each->port()), ""});
  return out;
}

/// Fails the first `count` calls in one way, and then answers.
mock_server::handler after(int count, mock_answer first) {
  auto left = std::make_shared<std::atomic<int>>(count);
  return [=](const mock_request&) {
    return (*left)-- > 0 ? first : mock_answer{200, "{}", {}};
  };
}

const mock_answer lost{0, {}, {}};
const mock_answer no_leader{503, R"({"code":"no_leader"})", {}};

} // namespace

TEST_CASE("a lost answer is asked for again under the same key") {
  mock_server server{after(2, lost)};
  client::client calls{to({&server})};
  CHECK(calls.post("/api/v1/push", R"({"items":[]})").status == 200);
  auto asked = server.asked();
  REQUIRE(asked.size() == 3);
  std::set<std::string> keys;
  for (auto& each : asked) {
    keys.insert(each.headers["idempotency-key"]);
    CHECK(each.body == asked[0].body);
  }
  CHECK(keys.size() == 1);
  CHECK(keys.begin()->size() == 32);
  // The next call is another one.
  CHECK(calls.post("/api/v1/push", R"({"items":[]})").status == 200);
  CHECK(server.asked().back().headers["idempotency-key"] != *keys.begin());
}

TEST_CASE("what would happen twice is not sent again") {
  mock_server server{after(1, lost)};
  client::client calls{to({&server})};
  auto got = calls.post("/api/v1/traces", "{}");
  CHECK(got.status == 0);
  CHECK(got.how == client::attempt::end::lost);
  CHECK(server.asked().size() == 1);
  CHECK(server.asked()[0].headers.count("idempotency-key") == 0);
}

TEST_CASE("a call goes to the next server while one has no leader") {
  mock_server first{after(100, no_leader)};
  mock_server second{after(0, lost)};
  client::client calls{to({&first, &second})};
  CHECK(calls.get("/api/v1/resources/queues").status == 200);
  CHECK(first.asked().size() == 1);
  // The one that answers is asked from then on.
  CHECK(calls.get("/api/v1/resources/queues").status == 200);
  CHECK(first.asked().size() == 1);
  CHECK(second.asked().size() == 2);
}

TEST_CASE("a server that nobody listens on is passed over") {
  mock_server there{after(0, lost)};
  auto how = to({&there});
  uint16_t nobody = 0;
  {
    mock_server gone{after(0, lost)};
    nobody = gone.port();
  }
  how.servers.insert(how.servers.begin(),
                     {false, "127.0.0.1", std::to_string(nobody), ""});
  CHECK(client::client{how}.post("/api/v1/traces", "{}").status == 200);
  how.servers.pop_back();
  auto refused = client::client{how}.get("/health");
  CHECK(refused.status == 0);
  CHECK(refused.why.find("refused") != refused.why.npos);
}

TEST_CASE("an idle connection that the server closed costs nothing") {
  std::atomic<bool> close{true};
  mock_server server{[&](const mock_request&) {
    return mock_answer{200, "{}", close ? "Connection: close\r\n" : ""};
  }};
  client::client calls{to({&server})};
  // Even a call that may go once only.
  for (int i = 0; i < 3; ++i)
    CHECK(calls.post("/api/v1/traces", "{}").status == 200);
  CHECK(server.asked().size() == 3);
}

TEST_CASE("a call ends when it is told to stop, and when its time is up") {
  std::atomic<bool> release{false};
  mock_server server{[&](const mock_request&) {
    while (!release)
      std::this_thread::yield();
    return mock_answer{};
  }};
  auto how = to({&server});
  SECTION("by its own patience") {
    client::request slow{"GET", "/slow"};
    slow.patience = client::milliseconds{50};
    slow.retried = false;
    auto got = client::client{how}.call(slow);
    CHECK(got.status == 0);
    CHECK(got.why.find("in time") != got.why.npos);
  }
  SECTION("by the user") {
    std::atomic<bool> stop{false};
    how.connect.stop = &stop;
    std::thread user{[&] {
      while (server.asked().empty())
        std::this_thread::yield();
      stop = true;
    }};
    client::request slow{"GET", "/slow"};
    slow.grace = client::milliseconds{GENERATE(0, 20)};
    auto got = client::client{how}.call(slow);
    CHECK(got.status == 0);
    CHECK(got.why.find("interrupted") != got.why.npos);
    user.join();
  }
  release = true;
}

TEST_CASE("a client that was told to stop sends only calls with a grace") {
  mock_server server{after(0, lost)};
  std::atomic<bool> stop{false};
  auto how = to({&server});
  how.connect.stop = &stop;
  client::client calls{how};
  auto connected = GENERATE(false, true);
  if (connected)
    REQUIRE(calls.get("/health").status == 200);
  stop = true;
  auto got = calls.call({"DELETE", "/api/v1/dlq"});
  CHECK(got.status == 0);
  CHECK(got.how == client::attempt::end::not_sent);
  CHECK(server.asked().size() == (connected ? 1 : 0));
  client::request last{"POST", "/api/v1/ack"};
  last.grace = last.patience;
  CHECK(calls.call(last).body == "{}");
}

TEST_CASE("an answer without a body, and one of many bytes, come whole") {
  std::string large(20U << 20U, 'x');
  mock_server server{std::map<std::string, mock_answer>{
    {"GET /empty", {204, "", ""}}, {"GET /large", {200, large, ""}}}};
  client::client calls{to({&server})};
  CHECK(calls.get("/empty").status == 204);
  CHECK(calls.get("/large").body == large);
  CHECK(calls.get("/empty").status == 204);
}
