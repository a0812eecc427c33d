// Read-only queries: a bounded queue, cancellation, deadlines and memory.

#include "net/gateway/open_queries.hpp"
#include "persistence/store/read_cancellation.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/http_client.hpp"

#include <catch2/catch.hpp>

#include <future>

namespace read_executor_test {

namespace {

using namespace queen;
using namespace queen::net;
using namespace std::chrono_literals;
using steady = std::chrono::steady_clock;

using queen::test::eventually;

/// Behaves like a scan of a store that has no end.
struct endless_scan {
  std::atomic<bool> started{false}, cancelled{false};

  http_response operator()() {
    started = true;
    try {
      eventually([] {
        persistence::read_cancellation::check();
        return false;
      });
    } catch (const persistence::read_cancelled&) {
      cancelled = true;
      throw;
    }
    return {};
  }
};

struct query_server {
  static constexpr uint64_t budget = 1 << 20;

  explicit query_server(std::function<http_response()> build) {
    server_options options;
    options.address = "127.0.0.1";
    server.emplace(io, options,
                   [this, build](http_request&&, responder client) {
                     queries.run(build, std::move(client), {}, deadline);
                   });
    port = *server->listen();
    loop = std::thread{[this] { io.run(); }};
  }
  ~query_server() {
    io.stop();
    loop.join();
    executor.stop();
    posts->close();
  }
  void tick(steady::time_point now) {
    std::promise<void> done;
    posts->post([&] {
      queries.tick(now);
      done.set_value();
    });
    done.get_future().wait();
  }

  const steady::time_point deadline = steady::now() + 1h;
  asio::io_context io{1};
  std::optional<http_server> server;
  std::shared_ptr<io_port> posts = std::make_shared<io_port>(io);
  std::shared_ptr<memory_budget> memory =
    std::make_shared<memory_budget>(budget);
  read_executor executor{1, 4};
  open_queries queries{posts, executor, memory};
  uint16_t port = 0;
  std::thread loop;
};

constexpr std::string_view query_request = "GET / HTTP/1.1\r\n\r\n";

} // namespace

TEST_CASE("a full read queue rejects queries until some are cancelled") {
  endless_scan scan;
  std::atomic<int> ran{0};
  std::vector<errc> rejected;
  read_executor executor{1, 2};
  auto submit = [&](std::function<void()> run) {
    auto cancelled = std::make_shared<std::atomic<bool>>(false);
    executor.submit({std::move(run), cancelled, [&](const error& reason) {
                       rejected.push_back(reason.code);
                     }});
    return cancelled;
  };
  auto running = submit(std::ref(scan));
  REQUIRE(eventually([&] { return scan.started.load(); }));
  auto abandoned = submit([&] { ran += 100; });
  submit([&] { ++ran; });
  submit([&] { ran += 100; });
  CHECK(rejected == std::vector{errc::overloaded});
  *abandoned = true;
  submit([&] { ++ran; });
  *running = true;
  CHECK(eventually([&] { return ran == 2; }));
  CHECK(rejected.size() == 1);
}

TEST_CASE("stopping the read executor cancels the node's own work") {
  endless_scan scan;
  read_executor executor{1, 2};
  executor.submit({std::ref(scan)});
  REQUIRE(eventually([&] { return scan.started.load(); }));
  executor.stop();
  CHECK(scan.cancelled);
}

TEST_CASE("work that is posted after shutdown is dropped") {
  std::optional<asio::io_context> io{std::in_place};
  io_port port{*io};
  port.close();
  io.reset();
  const auto captured = std::make_shared<int>();
  port.post([captured] {});
  CHECK(captured.use_count() == 1);
}

TEST_CASE("a query stops when its client disconnects") {
  endless_scan scan;
  query_server node{std::ref(scan)};
  test::http_client client{node.port, 60};
  client.send_raw(query_request);
  REQUIRE(eventually([&] { return scan.started.load(); }));
  client.close();
  CHECK(eventually([&] { return scan.cancelled.load(); }));
}

TEST_CASE("a query stops at its deadline and gets 503") {
  endless_scan scan;
  query_server node{std::ref(scan)};
  test::http_client client{node.port, 60};
  client.send_raw(query_request);
  REQUIRE(eventually([&] { return scan.started.load(); }));
  node.tick(node.deadline);
  CHECK(client.read_response().status == 503);
  CHECK(eventually([&] { return scan.cancelled.load(); }));
}

TEST_CASE("a large response waits for memory without holding any") {
  std::atomic<int> built{0};
  query_server node{[&] {
    ++built;
    return http_response{200, std::string(query_server::budget / 2, 'x'), {}};
  }};
  memory_budget::allocation unread;
  memory_budget::charge_response(node.memory, unread, query_server::budget / 2);
  test::http_client client{node.port, 60};
  client.send_raw(query_request);
  REQUIRE(eventually([&] { return node.memory->under_response_pressure(); }));
  node.tick(steady::now());
  CHECK(built == 1);
  CHECK_FALSE(
    node.memory->responses_exhausted()); // small responses are not blocked
  unread.release();
  node.tick(steady::now());
  CHECK(client.read_response().body.size() == query_server::budget / 2);
  CHECK(built == 2);
}

} // namespace read_executor_test
