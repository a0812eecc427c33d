// Parses a command line against the command table.

#pragma once

#include "net/ctl/command.hpp"

#include <chrono>
#include <map>
#include <stdexcept>
#include <string>
#include <vector>

namespace queen::ctl {

enum class exit_code : uint8_t {
  success = 0,
  usage_error = 1,   // invalid flags, arguments or input
  failure = 2,       // server error, or any error without its own code
  unauthorized = 3,  // authentication or authorization failed
  nothing_to_do = 4, // no matching message, key or other resource
  interrupted = 130  // 128 + SIGINT, as shells report it
};

/// Thrown to end a command with an exit code. An empty message prints nothing.
struct command_error : std::runtime_error {
  exit_code code;
  explicit command_error(exit_code status, const std::string& message = "")
    : std::runtime_error(message), code(status) {}
};

class arguments {
public:
  /// Throws `command_error` for an unknown command or flag, or an invalid
  /// value. The argument count is not checked with `--help` or for a command
  /// group.
  static arguments parse(const std::vector<std::string>& argv);

  const command* selected() const { return command_; } // null: no command
  const std::vector<std::string>& positionals() const { return positionals_; }
  /// The positional argument at `index`, or "" if it was omitted.
  std::string positional(size_t index) const {
    return index < positionals_.size() ? positionals_[index] : "";
  }

  bool has(std::string_view flag) const;
  /// The flag's last value, or its default.
  std::string text(std::string_view flag) const;
  /// Every value of a repeatable flag, in order.
  std::vector<std::string> texts(std::string_view flag) const;
  /// Non-repeatable flags that were given conflicting values.
  std::vector<std::string> overridden_flags() const;
  /// For durations that the broker stores in seconds. Throws `command_error`
  /// for a fraction of a second.
  int64_t whole_seconds(std::string_view flag) const;
  bool enabled(std::string_view flag) const;
  int64_t number(std::string_view flag) const;
  double decimal(std::string_view flag) const;
  int64_t size_bytes(std::string_view flag) const;
  std::chrono::milliseconds duration(std::string_view flag) const;

private:
  void add(const flag& definition, std::string value);
  void check_argument_count() const;

  const command* command_ = nullptr;
  std::vector<std::string> positionals_;
  std::map<std::string, std::vector<std::string>, std::less<>> flags_;
};

} // namespace queen::ctl
