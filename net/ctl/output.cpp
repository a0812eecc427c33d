#include "net/ctl/output.hpp"

#include "net/ctl/json_path.hpp"
#include "net/ctl/terminal_text.hpp"
#include "net/ctl/time_format.hpp"
#include "net/ctl/yaml.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>

namespace queen::ctl {

using client::find;
using client::text_of;

namespace {

constexpr std::string_view path_prefix = "jsonpath=";

std::optional<output_format> parse_format(std::string_view name) {
  if (name == "table")
    return output_format::table;
  if (name == "wide")
    return output_format::wide;
  if (name == "json")
    return output_format::json;
  if (name == "ndjson" || name == "jsonl")
    return output_format::ndjson;
  if (name == "yaml")
    return output_format::yaml;
  if (name == "raw")
    return output_format::raw;
  if (name.substr(0, path_prefix.size()) == path_prefix)
    return output_format::path;
  return std::nullopt;
}

/// Tables show local time, so that it matches the user's clock. With its
/// offset, it is valid input for flags such as --from.
std::string format_local_time(const std::string& iso, bool verbatim) {
  auto timestamp = parse_iso8601(iso);
  if (!timestamp || verbatim)
    return iso;
  std::time_t seconds = *timestamp / 1'000'000;
  std::tm local{};
  ::localtime_r(&seconds, &local);
  char out[32];
  std::strftime(out, sizeof out,
                local.tm_gmtoff == 0 ? "%Y-%m-%dT%H:%M:%SZ"
                                     : "%Y-%m-%dT%H:%M:%S%z",
                &local);
  return out;
}

std::string cell(const json_value& row, const column& spec, bool wide) {
  auto value = find(row, spec.path);
  if (!value)
    return "-";
  if (value->IsBool())
    return value->GetBool() ? "yes" : "no";
  switch (spec.type) {
  case column::seconds:
    return format_duration(client::number_at(row, spec.path));
  case column::bytes:
    return format_bytes(client::number_at(row, spec.path));
  case column::time:
    return format_local_time(text_of(*value), wide);
  case column::data:
    return escape_for_terminal(client::write_json(*value));
  case column::text:
  case column::prose:
  case column::state:
  case column::number:
    break;
  }
  if (value->IsArray() && value->Size() > 0 && (*value)[0].IsString()) {
    std::string joined;
    for (auto& element : value->GetArray())
      joined += (joined.empty() ? "" : ",") + text_of(element);
    return escape_for_terminal(joined);
  }
  auto text = escape_for_terminal(text_of(*value));
  return text.empty() ? "\"\"" : text;
}

bool right_aligned(const column& spec) {
  return spec.type == column::number || spec.type == column::seconds ||
         spec.type == column::bytes;
}

/// Narrows the columns of payloads and error texts, the widest first, until the
/// table fits. Other values are arguments of the next command, so they are cut
/// only if they are wider than the whole terminal. Returns whether it cut any.
bool fit_to_terminal(std::vector<size_t>& widths,
                     const columns& visible_columns, size_t terminal_width) {
  constexpr size_t width_min = 16;
  constexpr size_t identifier_width = 64; // holds a UUID with a prefix
  auto natural = widths;
  size_t sum = 2 * (widths.size() - 1);
  for (auto& column_width : widths) {
    column_width =
      std::min(column_width, std::max(terminal_width, identifier_width));
    sum += column_width;
  }
  for (; sum > terminal_width; --sum) {
    size_t* widest = nullptr;
    for (size_t i = 0; i < widths.size(); ++i)
      if ((visible_columns[i].type == column::data ||
           visible_columns[i].type == column::prose) &&
          widths[i] > (widest ? *widest : width_min))
        widest = &widths[i];
    if (!widest)
      break;
    --*widest;
  }
  return widths != natural;
}

std::string padded(const std::string& text, size_t columns, bool right) {
  auto text_width = display_width(text);
  std::string padding(text_width < columns ? columns - text_width : 0, ' ');
  return right ? padding + text : text + padding;
}

/// A reader that closes the pipe early, such as `head`, is not an error.
command_error write_error() {
  return errno == EPIPE
           ? command_error{exit_code::success}
           : command_error{exit_code::failure, "cannot write to stdout"};
}

void put(std::FILE* stream, std::string_view text) {
  if (std::fwrite(text.data(), 1, text.size(), stream) != text.size())
    throw write_error();
}

} // namespace

output::output(const arguments& args, const terminal_info& info)
  : terminal_(info), format_explicit_(args.has("output")),
    headers_(!args.enabled("no-headers")), quiet_(args.enabled("quiet")) {
  color_ = args.has("color")
             ? args.enabled("color")
             : !args.enabled("no-color") && info.terminal && info.color_enabled;
  if (!format_explicit_) {
    format_ = info.terminal ? output_format::table : output_format::json;
    return;
  }
  auto name = args.text("output");
  auto parsed = parse_format(name);
  if (!parsed)
    throw command_error{
      exit_code::usage_error,
      fmt::format("--output must be table, wide, json, ndjson, yaml, raw or "
                  "jsonpath=<expression>; got \"{}\"",
                  name)};
  format_ = *parsed;
  if (format_ == output_format::path) {
    path_ = name.substr(path_prefix.size());
    if (auto problem = json_path_error(path_); !problem.empty())
      throw command_error{exit_code::usage_error, problem};
  }
}

void output::data(const json_value& value, bool rows, std::string_view raw) {
  switch (format_) {
  case output_format::table:
  case output_format::wide:
  case output_format::json:
    return put(stdout,
               escape_json_text(client::write_indented_json(value)) + "\n");
  case output_format::ndjson:
    if (!rows)
      return json_line(value);
    for (auto& row : value.GetArray())
      json_line(row);
    return;
  case output_format::yaml:
    return put(stdout, write_yaml(value));
  case output_format::raw:
    if (raw.empty())
      return json_line(value);
    put(stdout, terminal_.terminal ? escape_json_text(raw) : std::string{raw});
    return put(stdout, raw.back() == '\n' ? "" : "\n");
  case output_format::path:
    auto found = apply_json_path(path_, value);
    return put(stdout,
               (terminal_.terminal ? escape_multiline(found) : found) + "\n");
  }
}

std::string output::colorize(std::string_view word) const {
  constexpr std::string_view good =
    "healthy Stable ready completed yes leader ok "
    "up";
  constexpr std::string_view bad =
    "now unhealthy Dead dead dead_letter no failed down wrong";
  constexpr std::string_view intermediate =
    "today Lagging processing paused leased candidate learner warning rate "
    "concurrency retrying";
  auto trimmed =
    word.substr(std::min(word.find_first_not_of(' '), word.size()));
  trimmed = trimmed.substr(0, trimmed.find(' '));
  auto color_code = contains_word(trimmed, bad)            ? "31"
                    : contains_word(trimmed, intermediate) ? "33"
                    : contains_word(trimmed, good)         ? "32"
                                                           : "";
  return color_ && *color_code
           ? fmt::format("\x1b[{}m{}\x1b[0m", color_code, word)
           : std::string{word};
}

void output::list(const json_value& rows, const columns& layout,
                  std::string_view raw) {
  if (!is_table())
    return data(rows, true, raw);
  columns visible_columns;
  for (auto& spec : layout)
    if (!spec.wide || format_ == output_format::wide)
      visible_columns.push_back(spec);
  std::vector<std::vector<std::string>> cells;
  std::vector<size_t> widths;
  for (auto& spec : visible_columns)
    widths.push_back(headers_ ? display_width(spec.title) : 0);
  for (auto& row : rows.GetArray()) {
    auto& line = cells.emplace_back();
    for (size_t i = 0; i < visible_columns.size(); ++i) {
      line.push_back(
        cell(row, visible_columns[i], format_ == output_format::wide));
      widths[i] = std::max(widths[i], display_width(line.back()));
    }
  }
  bool truncated = terminal_.terminal && terminal_.columns > 0 &&
                   format_ == output_format::table &&
                   fit_to_terminal(widths, visible_columns, terminal_.columns);
  auto print = [&](const std::vector<std::string>& line, bool is_header) {
    std::string out;
    for (size_t i = 0; i < line.size(); ++i) {
      auto text = truncate_middle(line[i], std::max<size_t>(widths[i], 1));
      bool last = i + 1 == line.size() && !right_aligned(visible_columns[i]);
      if (!last)
        text = padded(text, widths[i], right_aligned(visible_columns[i]));
      out += i == 0 ? "" : "  ";
      out += !is_header && visible_columns[i].type == column::state
               ? colorize(text)
               : text;
    }
    put(stdout, out + "\n");
  };
  if (headers_) {
    std::vector<std::string> titles;
    for (auto& spec : visible_columns)
      titles.emplace_back(spec.title);
    print(titles, true);
  }
  for (auto& line : cells)
    print(line, false);
  if (truncated)
    note("some values were truncated; use -o wide to show them in full");
}

void output::object(const json_value& value, const columns& layout,
                    std::string_view raw) {
  if (!is_table())
    return data(value, false, raw);
  size_t widest = 0;
  for (auto& spec : layout)
    widest = std::max(widest, display_width(spec.title));
  for (auto& spec : layout) {
    if (spec.wide && format_ != output_format::wide)
      continue;
    auto text = cell(value, spec, format_ == output_format::wide);
    put(stdout, padded(std::string{spec.title}, widest, false) + "  " +
                  (spec.type == column::state ? colorize(text) : text) + "\n");
  }
}

void output::outcome(const std::string& summary, const json_value& value) {
  if (format_explicit_ && !is_table())
    return data(value, false, "");
  if (!quiet_)
    line(summary);
}

void output::json_line(const json_value& value) {
  json_line(client::write_json(value));
}

void output::json_line(std::string_view text) {
  put(stdout, escape_json_text(text) + "\n");
}

void output::json_text(const json_value& value) {
  put(stdout, escape_json_text(client::write_indented_json(value)) + "\n");
}

void output::line(std::string_view text) {
  put(stdout, escape_for_terminal(text) + "\n");
}

void output::heading(std::string_view level, std::string_view text) {
  constexpr size_t level_width = 7;
  auto word = padded(escape_for_terminal(level), level_width, false);
  auto upper = word;
  for (auto& character : upper)
    character =
      static_cast<char>(std::toupper(static_cast<unsigned char>(character)));
  // The color is chosen by the lower-case name.
  auto colored = colorize(word);
  if (auto timestamp = colored.find(word); timestamp != colored.npos)
    colored.replace(timestamp, word.size(), upper);
  put(stdout, colored + escape_for_terminal(text) + "\n");
}

void output::text(std::string_view text) {
  put(stdout, terminal_.terminal ? escape_multiline(text) : std::string{text});
  if (!text.empty() && text.back() != '\n')
    put(stdout, "\n");
}

void output::note(std::string_view text) {
  if (!quiet_)
    warn(text);
}

void output::warn(std::string_view text) {
  progress("");
  std::fflush(stdout);
  auto line = "queenctl: " + escape_multiline(text) + "\n";
  std::fwrite(line.data(), 1, line.size(), stderr);
}

void output::progress(std::string_view text) {
  if (!terminal_.error_terminal || quiet_ || (text.empty() && !progress_shown_))
    return;
  auto max_width = terminal_.columns > 1 ? terminal_.columns - 1 : 79;
  auto line =
    "\r\x1b[K" + truncate_middle(escape_for_terminal(text), max_width);
  std::fwrite(line.data(), 1, line.size(), stderr);
  std::fflush(stderr);
  progress_shown_ = !text.empty();
}

void output::flush() {
  progress("");
  if (std::fflush(stdout) != 0)
    throw write_error();
}

} // namespace queen::ctl
