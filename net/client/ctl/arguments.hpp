// A command line, read by the table of commands.

#pragma once

#include "net/client/ctl/command.hpp"

#include <chrono>
#include <map>
#include <stdexcept>
#include <string>
#include <vector>

namespace queen::ctl {

enum class exit_code : uint8_t {
  done = 0,
  mistake = 1,  // the user's
  failed = 2,   // the server, and whatever has no other code
  refused = 3,  // not let in
  nothing = 4,  // there was nothing to do
  stopped = 130 // by the user, as shells count it
};

/// Ends a command from any depth. Without a text it ends in silence.
struct stop : std::runtime_error {
  exit_code code;
  explicit stop(exit_code how, const std::string& why = "")
    : std::runtime_error(why), code(how) {}
};

class arguments {
public:
  /// Throws `stop` for what the table does not know. With `--help`, or without
  /// a command that runs, it checks no further.
  static arguments read(const std::vector<std::string>& line);

  const command* what() const { return what_; } // null: only common flags
  const std::vector<std::string>& words() const { return words_; }
  /// An argument by its place, "" when it was left out.
  std::string word(size_t at) const {
    return at < words_.size() ? words_[at] : "";
  }

  bool given(std::string_view flag) const;
  /// What was given, else the flag's default.
  std::string text(std::string_view flag) const;
  /// Every value of a repeatable flag, in order.
  std::vector<std::string> texts(std::string_view flag) const;
  /// Flags that take one value and were given several.
  std::vector<std::string> overridden_flags() const;
  /// A duration that the broker counts in seconds. Throws `stop` for a
  /// fraction.
  int64_t whole_seconds(std::string_view flag) const;
  bool on(std::string_view flag) const;
  int64_t number(std::string_view flag) const;
  std::chrono::milliseconds duration(std::string_view flag) const;

private:
  void add(const flag& f, std::string value);
  void check_words() const;

  const command* what_ = nullptr;
  std::vector<std::string> words_;
  std::map<std::string, std::vector<std::string>, std::less<>> flags_;
};

} // namespace queen::ctl
