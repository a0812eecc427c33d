// Prints a command's results in the selected format: tables for terminals, JSON
// or YAML for scripts. Results go to stdout and diagnostics to stderr.

#pragma once

#include "net/ctl/arguments.hpp"
#include "net/sdk/cpp/json.hpp"

#include <cstdio>
#include <optional>
#include <string>
#include <vector>

namespace queen::ctl {

using client::json;
using client::json_value;

enum class output_format : uint8_t {
  table,
  wide,
  json,
  ndjson,
  yaml,
  raw,
  path
};

struct column {
  enum kind : uint8_t {
    text,
    number,
    seconds, // an age or a duration
    bytes,
    time,
    state, // a colored status word
    prose, // free text, truncated in a narrow table
    data   // compact JSON
  };
  std::string_view title;
  std::string_view path; // "messages.pending"
  kind type = text;
  bool wide = false; // only with -o wide
};
using columns = std::vector<column>;

class output {
public:
  struct terminal_info {
    bool terminal = false;       // stdout
    bool error_terminal = false; // stderr
    size_t columns = 0;          // 0: unknown
    bool color_enabled = true;   // NO_COLOR is not set
  };
  output(const arguments& args, const terminal_info& info);

  /// Prints a list. `raw` is the response body for `-o raw`.
  void list(const json_value& rows, const columns& layout,
            std::string_view raw = "");
  /// Prints one object, with a line per column.
  void object(const json_value& value, const columns& layout,
              std::string_view raw = "");
  /// Prints `summary`, or `value` if a machine-readable format was requested.
  void outcome(const std::string& summary, const json_value& value);
  /// Prints one line of compact JSON, whatever the format.
  void json_line(const json_value& value);
  void json_line(std::string_view text);
  /// Prints indented JSON, for values that do not fit a table.
  void json_text(const json_value& value);
  /// Prints one line to stdout, whatever the format. Control characters are
  /// escaped.
  void line(std::string_view text);
  /// Prints `level` in upper case and in color, followed by `text`.
  void heading(std::string_view level, std::string_view text);
  /// Prints multi-line text, such as Prometheus metrics.
  void text(std::string_view text);

  /// These print "queenctl: …" to stderr. --quiet suppresses notes.
  void note(std::string_view text);
  void warn(std::string_view text);
  /// Replaces the progress line on a terminal. "" clears it.
  void progress(std::string_view text);

  output_format format() const { return format_; }
  bool is_table() const {
    return format_ == output_format::table || format_ == output_format::wide;
  }
  bool is_format_explicit() const { return format_explicit_; } // -o was given
  bool terminal() const { return terminal_.terminal; }
  bool is_interactive() const { return terminal_.error_terminal; }
  void flush();

private:
  void data(const json_value& value, bool rows, std::string_view raw);
  std::string colorize(std::string_view word) const;

  terminal_info terminal_;
  output_format format_ = output_format::table;
  std::string path_;
  bool format_explicit_ = false, headers_ = true, quiet_ = false,
       color_ = false;
  bool progress_shown_ = false;
};

} // namespace queen::ctl
