// What a running command has at hand: its arguments, its output, and the broker
// that flags, environment and config file name.

#pragma once

#include "net/client/client.hpp"
#include "net/client/ctl/arguments.hpp"
#include "net/client/ctl/contexts.hpp"
#include "net/client/ctl/output.hpp"
#include "net/client/ctl/times.hpp"

#include <atomic>
#include <map>
#include <optional>
#include <string>
#include <thread>

namespace queen::ctl {

/// An answer that was a good one: its value, and its text as it came.
struct reply {
  json body;
  std::string text;
  int status = 0;
};

/// After Ctrl-C, for a call that completes what a command has read or printed.
constexpr client::milliseconds finishing_grace{5000};

class job {
public:
  using environment = std::map<std::string, std::string>;
  job(const arguments& given, output& to, environment variables);

  const arguments& in;
  output& out;

  /// Set by Ctrl-C: long work ends in order, and says how far it came.
  static std::atomic<bool> interrupted;
  /// The signal that set it, or 0.
  static std::atomic<int> last_signal;

  /// Of an environment variable, "" when it is not set.
  std::string variable(const std::string& name) const;
  config_file& config();
  const client::options& connect_options();
  /// Before the first of these: the context's token is not read. It may be
  /// gone.
  void log_in_anew() { context_token_ = false; }
  client::client& server();

  /// Ends the command when the broker refuses, with the code for that.
  reply ask(client::request what);
  reply get(std::string target) { return ask({"GET", std::move(target)}); }
  reply post(std::string target, std::string body) {
    return ask({"POST", std::move(target), std::move(body)});
  }
  reply post(std::string target, const json_value& body) {
    return post(std::move(target), client::write_json(body));
  }
  reply remove(std::string target) {
    return ask({"DELETE", std::move(target)});
  }
  /// The same for an answer that was got by other means.
  reply accept(const client::response& got);

  /// Of a flag that takes::time; "" when it was not given.
  std::string time(std::string_view flag);
  std::optional<moment> when(std::string_view flag);
  /// The broker's address, or all of them with commas.
  std::string server_name();
  /// Destructive commands name their server, so that a wrong one is noticed.
  void note_server();
  /// Says why, and returns the exit code for it.
  int nothing_to_do(const std::string& reason);
  /// Throws `stop` if one of `flags` is empty. An unset shell variable must not
  /// widen the selection of a destructive command.
  void reject_empty(std::initializer_list<std::string_view> flags) const;
  /// Says what would happen on which server and asks, unless --yes was given.
  /// Ends the command when the answer is no, or when nobody is there to give
  /// one.
  void confirm(const std::string& what_happens);

private:
  environment variables_;
  bool context_token_ = true;
  bool server_noted_ = false;
  std::optional<config_file> config_;
  std::optional<client::options> options_;
  std::optional<client::client> server_;
};

/// While it lives, the command ends as by Ctrl-C when nobody reads its output
/// any more: a command that waits for news would not notice otherwise.
class reader_watch {
public:
  reader_watch();
  ~reader_watch();
  reader_watch(const reader_watch&) = delete;
  reader_watch& operator=(const reader_watch&) = delete;

private:
  std::atomic<bool> over_{false};
  std::thread looks_;
};

/// Why a broker refused, with the exit code of that.
stop refusal(const client::response& got);

/// A file's bytes, or stdin's for "-".
std::string read_bytes(const std::string& name);
/// The same as UTF-8 without a byte-order mark.
std::string read_file(const std::string& name);
/// Line after line of the same; false at the end. Empty lines are left out,
/// and so is one that Ctrl-C cut short.
class line_reader {
public:
  explicit line_reader(const std::string& name);
  ~line_reader();
  line_reader(const line_reader&) = delete;
  line_reader& operator=(const line_reader&) = delete;
  bool next(std::string& line);
  /// Like `next`, but joins the lines of an indented JSON object or array.
  bool next_json(std::string& text);
  size_t number() const { return number_; } // of the last line, from 1

private:
  void convert_from_utf16(std::string first_line);

  std::string name_;
  std::string converted_; // what `file_` reads after a conversion
  std::FILE* file_;
  char* buffer_ = nullptr;
  size_t room_ = 0;
  size_t number_ = 0;
};

} // namespace queen::ctl
