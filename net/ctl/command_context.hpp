// The context of a running command: its arguments, its output, and a client for
// the broker selected by the flags, the environment and the config file.

#pragma once

#include "net/ctl/arguments.hpp"
#include "net/ctl/config_file.hpp"
#include "net/ctl/input.hpp"
#include "net/ctl/output.hpp"
#include "net/ctl/time_format.hpp"
#include "net/sdk/cpp/client.hpp"

#include <atomic>
#include <map>
#include <optional>
#include <string>
#include <thread>

namespace queen::ctl {

/// A successful response, both parsed and as received.
struct json_response {
  json body;
  std::string text;
  int status = 0;
};

/// After Ctrl-C, the time allowed for a request that pushes input already read
/// or acks messages already printed.
constexpr client::milliseconds shutdown_grace{5000};

class command_context {
public:
  using environment = std::map<std::string, std::string>;
  command_context(const arguments& parsed, output& printer,
                  environment variables);

  const arguments& args;
  output& out;

  /// Set by Ctrl-C. Long-running commands stop cleanly and report their
  /// progress.
  static std::atomic<bool> interrupted;
  /// The signal that set it, or 0.
  static std::atomic<int> last_signal;

  /// The value of an environment variable, or "" if it is not set.
  std::string env_var(const std::string& name) const;
  config_file& config();
  const client::options& connect_options();
  /// Skips reading the context's stored token, which may not exist during
  /// login. Call it before `connect_options` or `server`.
  void ignore_stored_token() { use_stored_token_ = false; }
  client::client& server();

  /// Throws `command_error` unless the response is a 2xx.
  json_response send(client::request request);
  json_response get(std::string target) {
    return send({"GET", std::move(target)});
  }
  /// For a read on which a write depends: a node that is behind refuses it.
  static client::request current_read(std::string target) {
    return {"GET", std::move(target), {}, {{"Queen-Require-Current", "true"}}};
  }
  json_response get_current(std::string target) {
    return send(current_read(std::move(target)));
  }
  json_response post(std::string target, std::string body) {
    return send({"POST", std::move(target), std::move(body)});
  }
  json_response post(std::string target, const json_value& body) {
    return post(std::move(target), client::write_json(body));
  }
  json_response remove(std::string target) {
    return send({"DELETE", std::move(target)});
  }
  /// Checks and parses a response, as `send` does.
  json_response check_response(const client::response& response);

  /// The value of a time flag in ISO 8601, or "" if it is not set.
  std::string iso_time_flag(std::string_view flag);
  std::optional<time_position> time_flag(std::string_view flag);
  /// The broker addresses, comma-separated.
  std::string server_name();
  /// Destructive commands name their server, so that a wrong one is noticed.
  void print_server_once();
  /// Prints `reason` and returns exit code 4.
  int nothing_to_do(const std::string& reason);
  /// Throws `command_error` if one of `flags` is empty. An unset shell variable
  /// must not widen the selection of a destructive command.
  void reject_empty(std::initializer_list<std::string_view> flags) const;
  /// Throws `command_error` if both flags are set.
  void reject_together(std::string_view first, std::string_view second) const;
  /// Prints the server and `action`, and asks for confirmation unless --yes is
  /// set. Throws `command_error` if the user declines or there is no terminal.
  void confirm(const std::string& action);

private:
  environment variables_;
  bool use_stored_token_ = true;
  bool server_noted_ = false;
  std::optional<config_file> config_;
  std::optional<client::options> options_;
  std::optional<client::client> server_;
};

/// Interrupts the command when the reader of stdout closes the pipe. A command
/// that is waiting for messages would not notice until its next write.
class broken_pipe_watcher {
public:
  broken_pipe_watcher();
  ~broken_pipe_watcher();
  broken_pipe_watcher(const broken_pipe_watcher&) = delete;
  broken_pipe_watcher& operator=(const broken_pipe_watcher&) = delete;

private:
  std::atomic<bool> stopping_{false};
  std::thread thread_;
};

/// Maps a failed response to an error message and an exit code.
command_error to_command_error(const client::response& response);

} // namespace queen::ctl
