// A keep-alive connection to one server, over TCP or TLS. It sends each request
// once and reports the outcome; retries are up to the caller.

#pragma once

#include "net/sdk/cpp/address.hpp"
#include "net/sdk/cpp/attempt_count.hpp"
#include "net/sdk/cpp/retry.hpp"

#include <atomic>
#include <chrono>
#include <functional>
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
  /// The timeout of one attempt. For a long poll it must exceed the wait time.
  milliseconds patience{35000};
  /// If false, the first attempt's outcome is final.
  bool retried = true;
  /// How long the request may still run after the stop flag is set.
  milliseconds grace{0};
  /// Replaces the connection's stop flag for this request.
  const std::atomic<bool>* stop = nullptr;

  /// With a limit, a larger body sets `too_large` and the status is reported.
  std::optional<uint64_t> response_bytes_max = {};
  /// How long `client` waits for room in a full queue. Unset: as long as it
  /// retries after other failures.
  std::optional<milliseconds> full_queue_patience = {};

  /// What tells the broker's 2xx from that of a proxy: a JSON object or array,
  /// with this member if it is set, unless the route may respond with text.
  std::string_view expected_member = {};
  bool accepts_text = false;
  /// For a named long poll: `sdk::channel` repeats it at a new leader.
  bool follows_leader = false;
  /// Polled like the stop flag, and ends the request after 250 ms.
  std::function<bool()> is_superseded = {};
  /// How long the broker may hold a pop. `patience` includes it.
  milliseconds wait{0};
  /// From the previous response, if the request repeats a key or a pop's name.
  attempt_count attempts = {};
  /// The queues that `sdk::channel` creates again if they are missing, with
  /// their options as JSON.
  std::map<std::string, std::string> queues = {};
};

struct response {
  attempt::end how = attempt::end::not_sent;
  int status = 0; // 0: no response; `why` has the cause
  std::string body;
  std::map<std::string, std::string> headers; // names in lower case
  std::string why;
  bool too_large = false; // `body` is incomplete
  /// Without a response: the request's time limit, or its stop flag, ended it.
  bool timed_out = false;
  bool was_interrupted = false;
  /// Set by `level_gate` for a request that it has not sent: the address is
  /// valid, but the node is not ready.
  bool may_recover = false;
  /// Set by `sdk::channel`: the response is not the broker's own; this attempt
  /// or an earlier one has an unknown outcome.
  bool is_foreign = false;
  bool may_have_applied = false;
  /// Set by `sdk::channel`: a worker's request has met `cluster_version`, which
  /// for a worker is an outage.
  bool awaits_level = false;
  attempt_count attempts = {};

  bool good() const { return status >= 200 && status < 300; }
  std::string header(const std::string& name) const;
};

struct connection_options {
  bool insecure = false; // skips certificate verification
  milliseconds connect_patience{5000};
  /// When set to true, aborts a request within 100 ms plus its grace period.
  const std::atomic<bool>* stop = nullptr;
  /// A PEM file of certificate authorities that replace the system's.
  std::string ca_file = {};
  /// Ends a request within a minute if the server's machine stops responding.
  bool probes_server = false;
};

class connection {
public:
  connection(server address, connection_options options);
  ~connection();
  connection(connection&&) noexcept;
  connection& operator=(connection&&) noexcept;

  response send(const request& req);
  const server& to() const { return to_; }
  /// Whether the stop flag that applies to `req` is set.
  bool is_stopped(const request& req) const {
    const auto* stop = req.stop ? req.stop : options_.stop;
    return stop && *stop;
  }

private:
  class interruption;
  struct sockets;
  response open(interruption& interrupt, clock::time_point request_deadline);

  server to_;
  connection_options options_;
  std::unique_ptr<sockets> sockets_;
};

} // namespace queen::client
