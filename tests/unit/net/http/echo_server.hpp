// An HTTP server with a trivial handler, for testing connections without a
// broker.

#pragma once

#include "net/http/server.hpp"

#include <atomic>
#include <future>
#include <thread>

namespace queen::net {

// "/hold" waits for the next "/release", "/gone" reports its client's
// disconnect, and "/take" responds with a lease and counts its release. "/date"
// responds with the date of its first bytes. Other paths echo the body.
struct echo_server {
  explicit echo_server(server_options options = {}) {
    options.address = "127.0.0.1";
    options.sweep_interval = std::chrono::milliseconds{20};
    server = std::make_unique<http_server>(
      io, options, [this](http_request&& request, responder client) {
        if (request.path() == "/hold")
          held.push_back(client);
        else if (request.path() == "/gone")
          client.on_closed([this] { disconnected.set_value(); });
        else if (request.path() == "/take")
          client.send({200, std::string(lease_bytes, 'x'), {}, delivery{[this] {
                         ++released;
                       }}});
        else if (request.path() == "/tenant")
          client.send(
            {200, std::string{*request.header("x-queen-tenant")}, {}});
        else if (request.path() == "/date")
          client.send(
            {200,
             std::to_string(
               request.first_bytes.readable_at.time_since_epoch().count()),
             {}});
        else if (request.path() == "/thread")
          threads.emplace_back([client] { client.send({200, "other", {}}); });
        else
          client.send({200, *request.body, {}});
        if (request.path() == "/release")
          for (auto& waiting : std::exchange(held, {}))
            waiting.send({200, "held", {}});
      });
    port = *server->listen();
    loop = std::thread([this] { io.run(); });
  }
  ~echo_server() {
    io.stop();
    loop.join();
    for (auto& thread :
         threads) // their connections must be destroyed before `io`
      thread.join();
  }

  asio::io_context io{1};
  std::unique_ptr<http_server> server;
  std::vector<responder> held;
  std::promise<void> disconnected;
  std::atomic<int> released{0};
  size_t lease_bytes = 10;
  uint16_t port = 0;
  std::thread loop;
  std::vector<std::thread> threads;
};

} // namespace queen::net
