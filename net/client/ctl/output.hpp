// What a command prints, in the form that was asked for: tables for people,
// JSON and its relatives for scripts. Results go to stdout, everything that is
// said about them to stderr.

#pragma once

#include "net/client/ctl/arguments.hpp"
#include "net/client/json.hpp"

#include <cstdio>
#include <optional>
#include <string>
#include <vector>

namespace queen::ctl {

using client::json;
using client::json_value;

enum class form : uint8_t { table, wide, json, ndjson, yaml, raw, path };

struct column {
  enum kind : uint8_t {
    text,
    number,
    seconds, // an age or a duration
    bytes,
    time,
    state, // a word with a colour
    prose, // a sentence, which a narrow table may shorten
    data   // compact JSON
  };
  std::string_view title;
  std::string_view path; // "messages.pending"
  kind shown = text;
  bool wide = false; // only with -o wide
};
using columns = std::vector<column>;

class output {
public:
  struct surroundings {
    bool terminal = false;       // stdout
    bool error_terminal = false; // stderr
    size_t columns = 0;          // 0: not known
    bool colour_wanted = true;   // NO_COLOR is not set
  };
  output(const arguments& in, const surroundings& where);

  /// The rows of an answer, whose own text `raw` prints.
  void list(const json_value& rows, const columns& how,
            std::string_view raw = "");
  /// One thing: a line for each column.
  void one(const json_value& what, const columns& how,
           std::string_view raw = "");
  /// The outcome of a change in a sentence, or `what` where a form of data was
  /// asked for.
  void outcome(const std::string& sentence, const json_value& what);
  /// Always one compact JSON text a line.
  void json_line(const json_value& what);
  void json_line(std::string_view text);
  /// Indented, for what no table holds.
  void json_text(const json_value& what);
  /// A line for stdout, whatever the form. It may hold texts of others.
  void line(std::string_view text);
  /// "NOW    orders: billing stands still", the word in its colour.
  void heading(std::string_view level, std::string_view text);
  /// Text of several lines that is passed on, like Prometheus'.
  void text(std::string_view text);

  /// To stderr as "queenctl: …"; a note is left out with --quiet.
  void note(std::string_view text);
  void warn(std::string_view text);
  /// In place of the last one, on a terminal only. "" removes it.
  void progress(std::string_view text);

  form shape() const { return form_; }
  bool for_people() const {
    return form_ == form::table || form_ == form::wide;
  }
  bool asked() const { return asked_; } // -o was given
  bool terminal() const { return where_.terminal; }
  bool can_ask() const { return where_.error_terminal; }
  void flush();

private:
  void data(const json_value& what, bool rows, std::string_view raw);
  std::string painted(std::string_view word) const;

  surroundings where_;
  form form_ = form::table;
  std::string path_;
  bool asked_ = false, headers_ = true, quiet_ = false, colour_ = false;
  bool progress_shown_ = false;
};

} // namespace queen::ctl
