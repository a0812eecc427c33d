#include "tests/client/mock_server.hpp"

#include <catch2/catch.hpp>

#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

namespace queen::test {

mock_server::mock_server(handler on_request, bool shows_level)
  : handler_(std::move(on_request)), shows_level_(shows_level) {
  listener_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in loopback{};
  loopback.sin_family = AF_INET;
  loopback.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t length = sizeof loopback;
  auto address = reinterpret_cast<sockaddr*>(&loopback);
  REQUIRE(::bind(listener_, address, length) == 0);
  REQUIRE(::listen(listener_, 64) == 0);
  REQUIRE(::getsockname(listener_, address, &length) == 0);
  port_ = ntohs(loopback.sin_port);
  acceptor_ = std::thread{[this] { accept_loop(); }};
}

mock_server::mock_server(std::map<std::string, mock_response> routes)
  : mock_server([routes = std::move(routes)](const mock_request& request) {
      auto route = request.method + " " + request.target;
      for (auto& name : {route, route.substr(0, route.find('?'))})
        if (auto entry = routes.find(name); entry != routes.end())
          return entry->second;
      return mock_response{
        404, R"({"error":"no route","code":"no_such_route"})", {}};
    }) {}

mock_server::~mock_server() {
  stopping_ = true;
  acceptor_.join();
  for (auto& thread : connection_threads_)
    thread.join();
  ::close(listener_);
}

std::vector<mock_request> mock_server::requests() const {
  std::lock_guard held{lock_};
  return requests_;
}

/// Returns false if the server stops before `fd` becomes readable.
static bool wait_readable(int fd, const std::atomic<bool>& stopping) {
  pollfd descriptor{fd, POLLIN, 0};
  while (!stopping)
    if (::poll(&descriptor, 1, 20) > 0)
      return true;
  return false;
}

void mock_server::accept_loop() {
  while (wait_readable(listener_, stopping_)) {
    auto connection = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC);
    std::lock_guard held{lock_};
    connection_threads_.emplace_back([this, connection] {
      serve_connection(connection);
      ::close(connection);
    });
  }
}

static mock_request parse_head(const std::string& head) {
  mock_request out;
  auto space = head.find(' ');
  out.method = head.substr(0, space);
  out.target = head.substr(space + 1, head.find(' ', space + 1) - space - 1);
  for (auto position = head.find("\r\n");
       position != head.npos && position + 2 < head.size();) {
    auto end = head.find("\r\n", position + 2);
    auto line = head.substr(position + 2, end - position - 2);
    auto colon = line.find(": ");
    if (colon != line.npos) {
      auto name = line.substr(0, colon);
      for (auto& c : name)
        c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
      out.headers[name] = line.substr(colon + 2);
    }
    position = end;
  }
  return out;
}

void mock_server::serve_connection(int connection) {
  std::string received;
  for (;;) {
    auto read_more = [&] {
      char buffer[65536];
      auto size = wait_readable(connection, stopping_)
                    ? ::recv(connection, buffer, sizeof buffer, 0)
                    : 0;
      if (size > 0)
        received.append(buffer, static_cast<size_t>(size));
      return size > 0;
    };
    size_t end = 0;
    while ((end = received.find("\r\n\r\n")) == received.npos)
      if (!read_more())
        return;
    auto request = parse_head(received.substr(0, end + 2));
    received.erase(0, end + 4);
    auto length = request.headers.count("content-length") != 0
                    ? std::stoul(request.headers["content-length"])
                    : 0;
    while (received.size() < length)
      if (!read_more())
        return;
    request.body = received.substr(0, length);
    received.erase(0, length);
    mock_response response{200, R"({"raft":{"clusterVersion":11}})"};
    if (!shows_level_ || request.target != "/health") {
      {
        std::lock_guard held{lock_};
        requests_.push_back(request);
      }
      response = handler_(request);
    }
    if (response.status == 0)
      return;
    auto out = "HTTP/1.1 " + std::to_string(response.status) + " Mock\r\n" +
               response.headers;
    if (response.status != 204)
      out += "Content-Length: " + std::to_string(response.body.size()) + "\r\n";
    out += "\r\n" + response.body;
    if (::send(connection, out.data(), out.size(), MSG_NOSIGNAL) < 0)
      return;
  }
}

} // namespace queen::test
