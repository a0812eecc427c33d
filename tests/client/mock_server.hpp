// A scripted HTTP server that records its requests. It produces responses that
// a real broker cannot produce on demand, such as a dropped connection or a
// node that is shutting down.

#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace queen::test {

struct mock_request {
  std::string method;
  std::string target;
  std::map<std::string, std::string> headers; // names in lower case
  std::string body;
};

struct mock_response {
  int status = 200; // 0: close the connection without a response
  std::string body = {};
  std::string headers = {}; // complete lines, each ending in CRLF
};

class mock_server {
public:
  using handler = std::function<mock_response(const mock_request&)>;
  /// With `shows_level`, the server itself responds to /health as a current
  /// broker does, and does not record that request.
  explicit mock_server(handler on_request, bool shows_level = true);
  /// Keys have the form "GET /path", with or without a query. Other requests
  /// get a 404.
  explicit mock_server(std::map<std::string, mock_response> routes);
  ~mock_server();
  mock_server(const mock_server&) = delete;
  mock_server& operator=(const mock_server&) = delete;

  uint16_t port() const { return port_; }
  std::vector<mock_request> requests() const;

private:
  void accept_loop();
  void serve_connection(int connection);

  handler handler_;
  bool shows_level_;
  int listener_ = -1;
  uint16_t port_ = 0;
  std::atomic<bool> stopping_{false};
  mutable std::mutex lock_; // guards the next two members
  std::vector<mock_request> requests_;
  std::vector<std::thread> connection_threads_;
  std::thread acceptor_;
};

} // namespace queen::test
