// One keep-alive connection to one server, by TCP or TLS. It sends a call once
// and says how that ended; whether it is sent again is the client's matter.

#pragma once

#include "net/client/address.hpp"
#include "net/client/retry.hpp"

#include <atomic>
#include <chrono>
#include <map>
#include <memory>
#include <string>

namespace queen::client {

using clock = std::chrono::steady_clock;

struct request {
  std::string method;
  std::string target;
  std::string body = {};
  std::map<std::string, std::string> headers = {};
  /// How long one answer may take: a long poll needs more than it waits.
  milliseconds patience{35000};
  /// False: whatever comes first is the outcome.
  bool retried = true;
  /// How long it may go on, or begin, after the client was told to stop.
  milliseconds grace{0};
  /// Replaces the connection's stop flag for this request.
  const std::atomic<bool>* stop = nullptr;

  /// With a limit, a larger body sets `too_large` and the status is reported.
  std::optional<uint64_t> response_bytes_max = {};
};

struct response {
  attempt::end how = attempt::end::not_sent;
  int status = 0; // 0: there was no answer, and `why` says how that came
  std::string body;
  std::map<std::string, std::string> headers; // names in lower case
  std::string why;
  bool too_large = false; // `body` is incomplete

  bool good() const { return status >= 200 && status < 300; }
  std::string header(const std::string& name) const;
};

struct connection_options {
  bool insecure = false; // takes any certificate
  milliseconds connect_patience{5000};
  /// Set to true, it ends a call within a tenth of a second and its grace.
  const std::atomic<bool>* stop = nullptr;
};

class connection {
public:
  connection(server to, connection_options options);
  ~connection();
  connection(connection&&) noexcept;
  connection& operator=(connection&&) noexcept;

  response send(const request& what);
  const server& to() const { return to_; }

private:
  class interruption;
  struct sockets;
  response open(interruption& user, clock::time_point request_deadline);

  server to_;
  connection_options options_;
  std::unique_ptr<sockets> sockets_;
};

} // namespace queen::client
