// State shared by the copies of a client and its workers: options, credentials,
// idle connections and the lease renewer. Thread-safe.

#pragma once

#include "net/sdk/cpp/src/lease_renewer.hpp"
#include "net/sdk/cpp/src/push_merger.hpp"
#include "net/sdk/cpp/src/queue_definitions.hpp"
#include "net/sdk/cpp/src/turn_table.hpp"

namespace queen::sdk {

/// While it lives, writes through a client on this thread throw, or do not.
class handler_scope {
public:
  explicit handler_scope(bool inside_handler);
  ~handler_scope();
  handler_scope(const handler_scope&) = delete;
  handler_scope& operator=(const handler_scope&) = delete;

private:
  bool outer_;
};

class client_core {
public:
  explicit client_core(client_options options);

  /// Resends within the client's timeout, unless `is_final` returns true.
  http::response send(http::request request,
                      const retry_condition& is_final = {},
                      channel_role role = channel_role::call);
  /// The same, but throws std::logic_error inside a handler.
  http::response write(http::request request);
  void require_outside_handler() const;
  /// Creates the queues whose definitions name options. Throws `error`.
  void create_if_absent(const queue& definition);
  void create_if_absent(const transaction& operations);
  /// Sets the time limit of one attempt, on top of a long poll's wait time.
  void apply_attempt_timeout(http::request& request) const;

  /// Callers may then have different credentials, so they share no request.
  bool has_token_function() const { return bool{options_.token}; }

  channel open_channel() {
    return {options_, nodes_, tokens_, definitions_, level_};
  }
  const std::vector<std::string>& urls() const { return options_.urls; }
  lease_renewer& renewer();
  queue_definitions& definitions() { return definitions_; }
  push_merger& pushes() { return pushes_; }
  turn_table& turns() { return turns_; }
  void log(const std::string& text) const { options_.logger(text); }
  void log_warnings(json_view response) const;

private:
  /// Tells apart the callers that a token function gives different tokens.
  std::string caller_identity() const;

  client_options options_;
  node_selector nodes_{options_};
  token_source tokens_{options_};
  queue_definitions definitions_{options_};
  http::level_gate level_;
  push_merger pushes_{*this};
  turn_table turns_;
  std::mutex mutex_;
  std::vector<std::unique_ptr<channel>> idle_;
  std::unique_ptr<lease_renewer> renewer_; // started by the first worker
};

} // namespace queen::sdk
