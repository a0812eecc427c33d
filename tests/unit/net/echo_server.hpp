// A server whose handler is a few lines: what connections do, without an
// engine.

#pragma once

#include "net/http/server.hpp"

#include <atomic>
#include <future>
#include <thread>

namespace queen::net {

// "/echo" answers the body; "/hold" waits for the next "/release"; "/gone"
// reports its client's leaving; "/take" gives something, and reports when it
// comes back.
struct echo_server {
  explicit echo_server(server_options options = {}) {
    options.address = "127.0.0.1";
    options.sweep_every = std::chrono::milliseconds{20};
    server = std::make_unique<http_server>(
      io, options, [this](http_request&& r, responder to) {
        if (r.path() == "/hold")
          held.push_back(to);
        else if (r.path() == "/gone")
          to.on_closed([this] { gone.set_value(); });
        else if (r.path() == "/take")
          to.send({200, std::string(taken_bytes, 'x'), {}, delivery{[this] {
                     ++given_back;
                   }}});
        else if (r.path() == "/tenant")
          to.send({200, std::string{*r.header("x-queen-tenant")}, {}});
        else if (r.path() == "/thread")
          others.emplace_back([to] { to.send({200, "other", {}}); });
        else
          to.send({200, *r.body, {}});
        if (r.path() == "/release")
          for (auto& each : std::exchange(held, {}))
            each.send({200, "held", {}});
      });
    port = *server->listen();
    loop = std::thread([this] { io.run(); });
  }
  ~echo_server() {
    io.stop();
    loop.join();
    for (auto& each : others) // each has a connection, which must go before io
      each.join();
  }

  asio::io_context io{1};
  std::unique_ptr<http_server> server;
  std::vector<responder> held;
  std::promise<void> gone;
  std::atomic<int> given_back{0};
  size_t taken_bytes = 10;
  uint16_t port = 0;
  std::thread loop;
  std::vector<std::thread> others;
};

} // namespace queen::net
