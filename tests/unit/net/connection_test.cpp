// Clients as they are: half-closed, slow, still sending, suddenly gone.

#include "tests/support/http_client.hpp"
#include "tests/unit/net/echo_server.hpp"

#include <boost/asio/post.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>
#include <catch2/catch.hpp>

using namespace queen::net;
using queen::test::http_client;
using namespace std::chrono_literals;

namespace {

constexpr auto patience = 5s;

/// A socket that can stop sending and go on reading.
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

bool begins(const std::string& text, std::string_view with) {
  return text.starts_with(with);
}

bool eventually(const std::function<bool()>& holds) {
  auto latest = std::chrono::steady_clock::now() + patience;
  while (!holds() && std::chrono::steady_clock::now() < latest)
    std::this_thread::sleep_for(1ms);
  return holds();
}

} // namespace

TEST_CASE("who sends no more still gets every answer, and then the end") {
  echo_server at;
  bare_client client{at.port};
  client.send("GET /hold HTTP/1.1\r\n\r\n"
              "POST /echo HTTP/1.1\r\nContent-Length: 2\r\n\r\nhi");
  client.end_sending();
  http_client other{at.port};
  CHECK(other.get("/release").status == 200);
  auto got = client.read_all();
  CHECK(begins(got, "HTTP/1.1 200 OK\r\n"));
  CHECK(got.find("\r\n\r\nheldHTTP/1.1 200 OK\r\n") != std::string::npos);
  CHECK(got.ends_with("\r\n\r\nhi"));
}

TEST_CASE("answers from the io thread keep the order of pipelined requests") {
  echo_server at;
  bare_client client{at.port};
  const size_t requests = GENERATE(1U, 3U);
  std::string asked;
  for (size_t i = 1; i < requests; ++i)
    asked += "GET /hold HTTP/1.1\r\n\r\n";
  client.send(asked + "GET /hold HTTP/1.1\r\nConnection: close\r\n\r\n");
  REQUIRE(
    eventually([&] { return at.server->counters().requests == requests; }));
  asio::post(at.io, [&] {
    for (auto i = requests; i-- > 0;)
      at.held[i].send_from_here({200, "<" + std::to_string(i) + ">", {}});
  });
  const auto answers = client.read_all();
  size_t position = 0;
  for (size_t i = 0; i < requests; ++i) {
    position = answers.find("<" + std::to_string(i) + ">", position);
    REQUIRE(position != answers.npos);
  }
}

TEST_CASE("another turn comes behind the requests that have arrived") {
  echo_server at;
  bare_client first{at.port};
  bare_client second{at.port};
  REQUIRE(
    eventually([&] { return at.server->counters().connections_open == 2; }));
  std::promise<size_t> held_then;
  int turns = 0;
  std::promise<void> hooked;
  asio::post(at.io, [&] {
    at.server->set_turn_hook([&] {
      if (++turns == 2)
        held_then.set_value(at.held.size());
      if (turns > 1)
        return;
      second.send("GET /hold HTTP/1.1\r\n\r\n");
      at.server->take_another_turn();
    });
    hooked.set_value();
  });
  hooked.get_future().wait();
  first.send("GET /hold HTTP/1.1\r\n\r\n");
  auto held = held_then.get_future();
  REQUIRE(held.wait_for(patience) == std::future_status::ready);
  CHECK(held.get() == 2);
}

TEST_CASE("a request that ends too early is refused") {
  echo_server at;
  bare_client client{at.port};
  client.send("POST /echo HTTP/1.1\r\nContent-Length: 20\r\n\r\nhi");
  client.end_sending();
  CHECK(begins(client.read_all(), "HTTP/1.1 400 "));
}

TEST_CASE("a client that has its answer keeps what it took") {
  echo_server at;
  http_client client{at.port};
  CHECK(client.get("/take").status == 200);
  client.close();
  CHECK(http_client{at.port}.get("/").status == 200);
  std::promise<void> drained;
  asio::post(at.io, [&] { at.server->drain([&] { drained.set_value(); }); });
  CHECK(drained.get_future().wait_for(patience) == std::future_status::ready);
  CHECK(at.given_back == 0);
}

TEST_CASE("too large is said to a client that goes on sending") {
  server_options options;
  options.body_bytes_max = 1000;
  echo_server at{options};
  http_client client{at.port};
  std::string body(30 << 20, 'x');
  CHECK(client.send_raw("POST / HTTP/1.1\r\nContent-Length: 31457280\r\n\r\n"));
  CHECK(client.send_raw(body));
  CHECK(client.read_answer().status == 413);
}

TEST_CASE("a body that is slow and goes on is taken") {
  server_options options;
  options.body_timeout = 40ms;
  echo_server at{options};
  http_client client{at.port};
  client.send_raw("POST /echo HTTP/1.1\r\nContent-Length: 60000\r\n\r\n");
  for (int i = 0; i < 60; ++i) {
    client.send_raw(std::string(1000, 'x'));
    std::this_thread::sleep_for(5ms); // a line with so many bytes a second
  }
  CHECK(client.read_answer().body.size() == 60000);
}

TEST_CASE("a client that waits for 100 behind another call is told in time") {
  server_options options;
  options.body_timeout = 50ms;
  echo_server at{options};
  http_client client{at.port}, other{at.port};
  client.send_raw("GET /hold HTTP/1.1\r\n\r\n"
                  "POST /echo HTTP/1.1\r\nContent-Length: 2\r\n"
                  "Expect: 100-continue\r\n\r\n");
  std::this_thread::sleep_for(200ms); // longer than a body may stand still
  CHECK(other.get("/release").status == 200);
  CHECK(client.read_answer().body == "held");
  CHECK(client.read_answer().status == 100);
  client.send_raw("hi");
  CHECK(client.read_answer().body == "hi");
}

TEST_CASE("what stands around chunks counts, and trailers are no headers") {
  server_options options;
  options.header_bytes_max = 2000;
  echo_server at{options};
  std::string head = "POST /tenant HTTP/1.1\r\nTransfer-Encoding: chunked\r\n"
                     "X-Queen-Tenant: mine\r\n\r\n";
  auto answer_to = [&](const std::string& body) {
    http_client client{at.port};
    client.send_raw(head + body);
    auto got = client.read_answer();
    return std::to_string(got.status) + (got.status == 200 ? got.body : "");
  };
  CHECK(answer_to("1;a=b\r\nx\r\n0\r\nX-Queen-Tenant: other\r\n\r\n") ==
        "200mine");
  std::string extension = "1;a=" + std::string(500, 'b') + "\r\nx\r\n", many;
  for (int i = 0; i < 5; ++i)
    many += extension;
  CHECK(answer_to(many) == "431");
  CHECK(answer_to("0\r\nA: " + std::string(5000, 'a')) == "431");
}

TEST_CASE("a body waits for room in memory, and is refused when none comes") {
  server_options options;
  options.room = std::make_shared<queen::actors::request_room>(100000);
  options.room_hold = 100ms;
  echo_server at{options};
  http_client first{at.port}, second{at.port}, third{at.port};
  auto head = "POST /echo HTTP/1.1\r\nContent-Length: 70000\r\n\r\n";
  std::string half(35000, 'x');
  first.send_raw(head + half);
  CHECK(third.get("/").status == 200); // the first has its room
  second.send_raw(head + half);
  CHECK(second.read_answer().status == 429);
  third.send_raw(head + half);
  first.send_raw(half);
  CHECK(first.read_answer().body.size() == 70000);
  third.send_raw(half);
  CHECK(third.read_answer().body.size() == 70000);
}

TEST_CASE("who comes when all places are taken is told so") {
  server_options options;
  options.connections_max = 2;
  echo_server at{options};
  http_client one{at.port}, two{at.port};
  CHECK(one.get("/").status == 200);
  CHECK(two.get("/").status == 200);
  http_client three{at.port};
  auto got = three.get("/");
  CHECK(got.status == 429);
  CHECK(got.body.find("2 connections") != std::string::npos);
  CHECK(one.get("/").status == 200);
}

TEST_CASE("a drain does not wait for clients that stand still") {
  server_options options;
  options.drain_max = 500ms;
  echo_server at{options};
  at.taken_bytes = 64 << 20;
  http_client sends{at.port}, reads{at.port}, other{at.port};
  sends.send_raw("POST / HTTP/1.1\r\nContent-Length: 9\r\n\r\nab");
  reads.send_raw("GET /take HTTP/1.1\r\n\r\n");
  CHECK(other.get("/").status == 200);
  std::promise<void> done;
  asio::post(at.io, [&] { at.server->drain([&] { done.set_value(); }); });
  CHECK(done.get_future().wait_for(patience) == std::future_status::ready);
}

TEST_CASE("connections that come at once are spread evenly over the threads") {
  asio::io_context there{1}, here{1};
  server_options options;
  options.address = "127.0.0.1";
  http_server other{there, options, {}}, first{here, options, {}};
  first.share_with({&other});
  auto port = *first.listen();
  std::list<bare_client> clients;
  for (int i = 0; i < 10; ++i)
    clients.emplace_back(port);
  // The other thread is busy meanwhile.
  for (int left = 100; left && first.counters().connections_accepted < 10;
       --left)
    here.run_one_for(patience);
  there.poll();
  CHECK(first.counters().connections_open == 5);
  CHECK(other.counters().connections_open == 5);
}

TEST_CASE("a connection that is turned away involves no other thread") {
  asio::io_context there{1}, here{1};
  server_options options;
  options.address = "127.0.0.1";
  options.connections_max = 1;
  http_server other{there, options, {}}, first{here, options, {}};
  first.share_with({&other});
  auto port = *first.listen();
  bare_client served{port}, too_many{port};
  for (int left = 100; left && first.counters().connections_accepted < 2;
       --left)
    here.run_one_for(patience);
  here.poll();
  too_many.end_sending();
  CHECK(there.run_one_for(patience) == 0); // at once, since it has no work
  CHECK(too_many.read_all().find("overloaded") != std::string::npos);
}
