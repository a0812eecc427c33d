// A connection releases a lease only if its response cannot have been read.

#include "net/http/client_tls.hpp"
#include "net/http/server.hpp"
#include "tests/support/certificates.hpp"

#include <boost/asio/read.hpp>
#include <boost/asio/read_until.hpp>
#include <boost/asio/ssl.hpp>
#include <boost/asio/write.hpp>
#include <catch2/catch.hpp>

#include <future>

namespace lease_release_test {

namespace {

using namespace queen::net;
using namespace std::chrono_literals;
using asio::ip::tcp;

constexpr std::string_view pop_request = "GET /pop HTTP/1.1\r\n\r\n";

/// The test's thread runs the server, so it decides what the server has seen.
struct lease_server {
  explicit lease_server(std::shared_ptr<client_tls> tls = nullptr,
                        std::chrono::milliseconds probe_interval = 1h) {
    server_options options;
    options.address = "127.0.0.1";
    options.tls = std::move(tls);
    options.drain_max = 0ms;
    options.half_close_probe_interval = probe_interval;
    server.emplace(io, options, [this](http_request&&, responder client) {
      pops.push_back(std::move(client));
    });
    socket.connect({asio::ip::address_v4::loopback(), *server->listen()});
  }

  template <class Condition>
  void run_until(Condition holds) {
    const auto deadline = std::chrono::steady_clock::now() + 60s;
    while (!holds() && std::chrono::steady_clock::now() < deadline) {
      io.restart();
      io.run_one_for(5ms);
    }
    REQUIRE(holds());
  }
  /// Runs blocking client code beside the server.
  template <class Client>
  void run_client(Client client) {
    auto done = std::async(std::launch::async, client);
    run_until([&] { return done.wait_for(0s) == std::future_status::ready; });
    done.get();
  }
  void request(size_t count) {
    for (size_t i = 0; i < count; ++i)
      asio::write(socket, asio::buffer(pop_request));
    run_until([&] { return pops.size() == count; });
  }
  void respond(size_t index, size_t bytes = 10) {
    pops.at(index).send_on_io_thread(
      {200, std::string(bytes, 'x') + "!", {}, delivery{[this, index] {
         released.push_back(index);
       }}});
  }
  /// Half-closes, and reads the first `probes` bytes. Closing a socket with
  /// unread bytes would reset it.
  void half_close(size_t probes) {
    socket.shutdown(tcp::socket::shutdown_send);
    received.resize(probes);
    run_client([&] { asio::read(socket, asio::buffer(received)); });
  }
  void reset_client() {
    socket.set_option(asio::socket_base::linger{true, 0});
    socket.close();
  }
  void await_close() {
    run_until([&] { return server->counters().connections_open == 0; });
    pops.clear();
  }

  std::vector<size_t> released;
  asio::io_context io{1}, client_io;
  std::optional<http_server> server;
  std::vector<responder> pops;
  tcp::socket socket{client_io};
  std::string received;
};

using indexes = std::vector<size_t>;

} // namespace

TEST_CASE("a lease stays when its client reads it and closes or resets") {
  lease_server node;
  node.request(1);
  node.respond(0);
  node.run_client([&] {
    asio::read_until(node.socket, asio::dynamic_buffer(node.received), '!');
  });
  if (GENERATE(true, false))
    node.reset_client();
  else
    node.socket.close();
  node.await_close();
  CHECK(node.released.empty());
}

TEST_CASE("a lease stays when its client reads it over TLS and closes") {
  queen::test::certificates files;
  const auto certificate = files.cert("node", "root");
  lease_server node{*client_tls::open(certificate, files.key("node"))};
  asio::ssl::context context{asio::ssl::context::tls_client};
  asio::ssl::stream<tcp::socket&> stream{node.socket, context};
  node.run_client([&] {
    stream.handshake(asio::ssl::stream_base::client);
    asio::write(stream, asio::buffer(pop_request));
  });
  node.run_until([&] { return node.pops.size() == 1; });
  node.respond(0);
  node.run_client([&] {
    asio::read_until(stream, asio::dynamic_buffer(node.received), '!');
  });
  node.socket.close();
  node.await_close();
  CHECK(node.released.empty());
}

TEST_CASE("a lease is released when its client left before the response") {
  lease_server node;
  node.request(1);
  if (GENERATE(true, false))
    node.reset_client();
  else
    node.socket.close();
  node.respond(0); // before the server has read the end of the stream
  node.await_close();
  CHECK(node.released == indexes{0});
}

TEST_CASE("a half-closed client gets its leases and keeps them") {
  lease_server node;
  node.request(2);
  node.socket.shutdown(tcp::socket::shutdown_send);
  node.respond(0);
  node.respond(1);
  node.run_client([&] {
    boost::system::error_code end;
    asio::read(node.socket, asio::dynamic_buffer(node.received), end);
  });
  node.await_close();
  CHECK(node.received.starts_with("HTTP/1.1 200 OK"));
  CHECK(node.received.find("!HTTP/1.1 200 OK") != std::string::npos);
  CHECK(node.received.ends_with("x!"));
  CHECK(node.released.empty());
}

TEST_CASE("a client that half-closes and exits later gets no lease") {
  const bool exhausts_probes = GENERATE(false, true);
  lease_server node{nullptr, exhausts_probes ? 1ms : 1h};
  node.request(1);
  node.half_close(exhausts_probes ? 8 : 1);
  node.socket.close();
  node.respond(0);
  node.await_close();
  CHECK(node.released == indexes{0});
}

TEST_CASE("each lease of a half-closed client follows a probe of its own") {
  lease_server node;
  node.request(2);
  node.half_close(1);
  node.respond(0);
  node.run_client([&] {
    asio::read_until(node.socket, asio::dynamic_buffer(node.received), '!');
  });
  node.socket.close();
  node.respond(1);
  node.await_close();
  CHECK(node.released == indexes{1});
}

TEST_CASE("a TLS client that half-closes keeps its lease only if it reads") {
  queen::test::certificates files;
  const auto certificate = files.cert("node", "root");
  lease_server node{*client_tls::open(certificate, files.key("node"))};
  asio::ssl::context context{asio::ssl::context::tls_client};
  const std::unique_ptr<SSL, decltype(&SSL_free)> tls{
    SSL_new(context.native_handle()), SSL_free};
  auto receive = [&] {
    char byte = 0;
    const bool got = SSL_read(tls.get(), &byte, 1) == 1;
    if (got)
      node.received += byte;
    return got;
  };
  node.run_client([&] {
    SSL_set_fd(tls.get(), node.socket.native_handle());
    SSL_connect(tls.get());
    SSL_write(tls.get(), pop_request.data(),
              static_cast<int>(pop_request.size()));
    SSL_shutdown(tls.get());
    node.socket.shutdown(tcp::socket::shutdown_send);
    receive();
  });
  REQUIRE(node.received == "H");
  const bool reads = GENERATE(true, false);
  if (!reads)
    node.socket.close();
  node.respond(0);
  if (reads)
    node.run_client([&] {
      while (receive() && !node.received.ends_with('!')) {
      }
    });
  node.await_close();
  CHECK(node.received.starts_with("HTTP/1.1 200 OK") == reads);
  CHECK(node.released == (reads ? indexes{} : indexes{0}));
}

TEST_CASE("a half-closed client is served after its probes are exhausted") {
  lease_server node{nullptr, 1ms};
  node.request(1);
  bool exhausted = false;
  node.pops[0].on_probes_exhausted([&] { exhausted = true; });
  node.half_close(8);
  node.run_until([&] { return exhausted; });
  node.respond(0);
  node.run_client([&] {
    asio::read_until(node.socket, asio::dynamic_buffer(node.received), '!');
  });
  node.await_close();
  CHECK(node.received.starts_with("HTTP/1.1 200 OK\r\n"));
  CHECK(node.released.empty());
}

TEST_CASE("of pipelined leases only those that were never sent are released") {
  lease_server node;
  node.request(2);
  node.respond(0, 64 << 20); // more than the socket buffers hold
  node.respond(1);
  node.run_until([&] { return node.socket.available() > 0; });
  if (GENERATE(true, false))
    node.reset_client();
  else
    node.server->drain([] {});
  node.await_close();
  CHECK(node.released == indexes{1});
}

} // namespace lease_release_test
