// Connections with difficult clients: half-closed, slow, still sending or
// abruptly closed.

#include "tests/support/eventually.hpp"
#include "tests/support/http_client.hpp"
#include "tests/unit/net/http/echo_server.hpp"

#include <boost/asio/post.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>
#include <catch2/catch.hpp>

namespace connection_test {

using namespace queen::net;
using queen::test::http_client;
using namespace std::chrono_literals;

namespace {

constexpr auto wait_limit = 5s;

/// A socket that can half-close.
class bare_client {
public:
  explicit bare_client(uint16_t port) {
    socket_.connect({asio::ip::address_v4::loopback(), port});
  }
  void send(std::string_view bytes) {
    asio::write(socket_, asio::buffer(bytes));
  }
  void end_sending() { socket_.shutdown(asio::socket_base::shutdown_send); }
  std::string read_all() {
    std::string out;
    boost::system::error_code ec;
    asio::read(socket_, asio::dynamic_buffer(out), ec);
    return out;
  }

private:
  asio::io_context io_;
  asio::ip::tcp::socket socket_{io_};
};

bool has_prefix(const std::string& text, std::string_view prefix) {
  return text.starts_with(prefix);
}

using queen::test::eventually;

} // namespace

TEST_CASE("a half-closed client gets every response and then EOF") {
  echo_server echo;
  bare_client client{echo.port};
  client.send("GET /hold HTTP/1.1\r\n\r\n"
              "POST /echo HTTP/1.1\r\nContent-Length: 2\r\n\r\nhi");
  client.end_sending();
  http_client other{echo.port};
  CHECK(other.get("/release").status == 200);
  auto response = client.read_all();
  CHECK(has_prefix(response, "HTTP/1.1 200 OK\r\n"));
  CHECK(response.find("\r\n\r\nheldHTTP/1.1 200 OK\r\n") != std::string::npos);
  CHECK(response.ends_with("\r\n\r\nhi"));
}

TEST_CASE("a pipelined request keeps its date while it waits unread") {
  server_options options;
  options.pipelined_max = 1;
  echo_server echo{options};
  bare_client client{echo.port};
  http_client other{echo.port};
  client.send("GET /hold HTTP/1.1\r\n\r\n");
  REQUIRE(eventually([&] {
    std::promise<bool> is_held;
    asio::post(echo.io, [&] { is_held.set_value(!echo.held.empty()); });
    return is_held.get_future().get();
  }));
  client.send("GET /date HTTP/1.1\r\nConnection: close\r\n\r\n");
  const auto later_date = std::stoll(other.get("/date").body);
  CHECK(other.get("/release").status == 200);
  const auto responses = client.read_all();
  CHECK(std::stoll(responses.substr(responses.rfind('\n') + 1)) < later_date);
}

TEST_CASE(
  "responses sent on the io thread keep the order of pipelined requests") {
  echo_server echo;
  bare_client client{echo.port};
  const size_t requests = GENERATE(1U, 3U);
  std::string pipelined;
  for (size_t i = 1; i < requests; ++i)
    pipelined += "GET /hold HTTP/1.1\r\n\r\n";
  client.send(pipelined + "GET /hold HTTP/1.1\r\nConnection: close\r\n\r\n");
  REQUIRE(
    eventually([&] { return echo.server->counters().requests == requests; }));
  asio::post(echo.io, [&] {
    for (auto i = requests; i-- > 0;)
      echo.held[i].send_on_io_thread({200, "<" + std::to_string(i) + ">", {}});
  });
  const auto responses = client.read_all();
  size_t position = 0;
  for (size_t i = 0; i < requests; ++i) {
    position = responses.find("<" + std::to_string(i) + ">", position);
    REQUIRE(position != responses.npos);
  }
}

TEST_CASE(
  "a repeated iteration hook runs after the requests that have arrived") {
  echo_server echo;
  bare_client first{echo.port};
  bare_client second{echo.port};
  REQUIRE(
    eventually([&] { return echo.server->counters().connections_open == 2; }));
  std::promise<size_t> held_count;
  int iterations = 0;
  std::promise<void> hooked;
  asio::post(echo.io, [&] {
    echo.server->set_iteration_hook([&] {
      if (++iterations == 2)
        held_count.set_value(echo.held.size());
      if (iterations > 1)
        return;
      second.send("GET /hold HTTP/1.1\r\n\r\n");
      echo.server->repeat_iteration_hook();
    });
    hooked.set_value();
  });
  hooked.get_future().wait();
  first.send("GET /hold HTTP/1.1\r\n\r\n");
  auto held = held_count.get_future();
  REQUIRE(held.wait_for(wait_limit) == std::future_status::ready);
  CHECK(held.get() == 2);
}

TEST_CASE("a truncated request is rejected") {
  echo_server echo;
  bare_client client{echo.port};
  client.send("POST /echo HTTP/1.1\r\nContent-Length: 20\r\n\r\nhi");
  client.end_sending();
  CHECK(has_prefix(client.read_all(), "HTTP/1.1 400 "));
}

TEST_CASE("a client that read its response keeps its lease") {
  echo_server echo;
  http_client client{echo.port};
  CHECK(client.get("/take").status == 200);
  client.close();
  CHECK(http_client{echo.port}.get("/").status == 200);
  std::promise<void> drained;
  asio::post(echo.io,
             [&] { echo.server->drain([&] { drained.set_value(); }); });
  CHECK(drained.get_future().wait_for(wait_limit) == std::future_status::ready);
  CHECK(echo.released == 0);
}

TEST_CASE("a client that keeps sending an oversized body gets 413") {
  server_options options;
  options.body_bytes_max = 1000;
  echo_server echo{options};
  http_client client{echo.port};
  std::string body(30 << 20, 'x');
  CHECK(client.send_raw("POST / HTTP/1.1\r\nContent-Length: 31457280\r\n\r\n"));
  CHECK(client.send_raw(body));
  CHECK(client.read_response().status == 413);
}

TEST_CASE("a slow body that makes progress is accepted") {
  server_options options;
  options.body_timeout = 40ms;
  echo_server echo{options};
  http_client client{echo.port};
  client.send_raw("POST /echo HTTP/1.1\r\nContent-Length: 60000\r\n\r\n");
  for (int i = 0; i < 60; ++i) {
    client.send_raw(std::string(1000, 'x'));
    std::this_thread::sleep_for(5ms); // simulates a slow link
  }
  CHECK(client.read_response().body.size() == 60000);
}

TEST_CASE("waiting for 100 Continue behind another request does not time out") {
  server_options options;
  options.body_timeout = 50ms;
  echo_server echo{options};
  http_client client{echo.port}, other{echo.port};
  client.send_raw("GET /hold HTTP/1.1\r\n\r\n"
                  "POST /echo HTTP/1.1\r\nContent-Length: 2\r\n"
                  "Expect: 100-continue\r\n\r\n");
  std::this_thread::sleep_for(200ms); // longer than the body timeout
  CHECK(other.get("/release").status == 200);
  CHECK(client.read_response().body == "held");
  CHECK(client.read_response().status == 100);
  client.send_raw("hi");
  CHECK(client.read_response().body == "hi");
}

TEST_CASE("chunk extensions count as header bytes, and trailers are ignored") {
  server_options options;
  options.header_bytes_max = 2000;
  echo_server echo{options};
  std::string head = "POST /tenant HTTP/1.1\r\nTransfer-Encoding: chunked\r\n"
                     "X-Queen-Tenant: mine\r\n\r\n";
  auto response_to = [&](const std::string& body) {
    http_client client{echo.port};
    client.send_raw(head + body);
    auto response = client.read_response();
    return std::to_string(response.status) +
           (response.status == 200 ? response.body : "");
  };
  CHECK(response_to("1;a=b\r\nx\r\n0\r\nX-Queen-Tenant: other\r\n\r\n") ==
        "200mine");
  std::string extension = "1;a=" + std::string(500, 'b') + "\r\nx\r\n", many;
  for (int i = 0; i < 5; ++i)
    many += extension;
  CHECK(response_to(many) == "431");
  CHECK(response_to("0\r\nA: " + std::string(5000, 'a')) == "431");
}

TEST_CASE("a body waits for memory and is rejected if none becomes free") {
  server_options options;
  options.budget = std::make_shared<queen::memory_budget>(100000);
  options.budget_wait = 100ms;
  echo_server echo{options};
  http_client first{echo.port}, second{echo.port}, third{echo.port};
  auto head = "POST /echo HTTP/1.1\r\nContent-Length: 70000\r\n\r\n";
  std::string half(35000, 'x');
  first.send_raw(head + half);
  CHECK(third.get("/").status == 200); // the first body has its reservation now
  second.send_raw(head + half);
  CHECK(second.read_response().status == 429);
  third.send_raw(head + half);
  first.send_raw(half);
  CHECK(first.read_response().body.size() == 70000);
  third.send_raw(half);
  CHECK(third.read_response().body.size() == 70000);
}

TEST_CASE("a connection over the limit gets 429") {
  server_options options;
  options.connections_max = 2;
  echo_server echo{options};
  http_client first{echo.port}, second{echo.port};
  CHECK(first.get("/").status == 200);
  CHECK(second.get("/").status == 200);
  http_client third{echo.port};
  auto response = third.get("/");
  CHECK(response.status == 429);
  CHECK(response.body.find("2 connections") != std::string::npos);
  CHECK(first.get("/").status == 200);
}

TEST_CASE("a drain does not wait for stalled clients") {
  server_options options;
  options.drain_max = 500ms;
  echo_server echo{options};
  echo.lease_bytes = 16 << 20; // more than the socket buffers hold
  http_client sender{echo.port}, reader{echo.port}, other{echo.port};
  sender.send_raw("POST / HTTP/1.1\r\nContent-Length: 9\r\n\r\nab");
  reader.send_raw("GET /take HTTP/1.1\r\n\r\n");
  CHECK(other.get("/").status == 200);
  std::promise<void> done;
  asio::post(echo.io, [&] { echo.server->drain([&] { done.set_value(); }); });
  CHECK(done.get_future().wait_for(wait_limit) == std::future_status::ready);
}

TEST_CASE("simultaneous connections are spread evenly over the threads") {
  asio::io_context other_io{1}, listener_io{1};
  server_options options;
  options.address = "127.0.0.1";
  http_server other{other_io, options, {}}, first{listener_io, options, {}};
  first.share_with({&other});
  auto port = *first.listen();
  std::list<bare_client> clients;
  for (int i = 0; i < 10; ++i)
    clients.emplace_back(port);
  // The other thread is busy meanwhile.
  for (int attempts = 100;
       attempts && first.counters().connections_accepted < 10; --attempts)
    listener_io.run_one_for(wait_limit);
  other_io.poll();
  CHECK(first.counters().connections_open == 5);
  CHECK(other.counters().connections_open == 5);
}

TEST_CASE("a rejected connection involves no other thread") {
  asio::io_context other_io{1}, listener_io{1};
  server_options options;
  options.address = "127.0.0.1";
  options.connections_max = 1;
  http_server other{other_io, options, {}}, first{listener_io, options, {}};
  first.share_with({&other});
  auto port = *first.listen();
  bare_client served{port}, too_many{port};
  for (int attempts = 100;
       attempts && first.counters().connections_accepted < 2; --attempts)
    listener_io.run_one_for(wait_limit);
  listener_io.poll();
  too_many.end_sending();
  CHECK(other_io.run_one_for(wait_limit) ==
        0); // returns immediately: it has no work
  CHECK(too_many.read_all().find("overloaded") != std::string::npos);
}

} // namespace connection_test
