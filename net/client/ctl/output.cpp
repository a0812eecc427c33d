#include "net/client/ctl/output.hpp"

#include "net/client/ctl/json_path.hpp"
#include "net/client/ctl/text.hpp"
#include "net/client/ctl/times.hpp"
#include "net/client/ctl/yaml.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>

namespace queen::ctl {

using client::find;
using client::text_of;

namespace {

constexpr std::string_view path_prefix = "jsonpath=";

std::optional<form> form_named(std::string_view name) {
  if (name == "table")
    return form::table;
  if (name == "wide")
    return form::wide;
  if (name == "json")
    return form::json;
  if (name == "ndjson" || name == "jsonl")
    return form::ndjson;
  if (name == "yaml")
    return form::yaml;
  if (name == "raw")
    return form::raw;
  if (name.substr(0, path_prefix.size()) == path_prefix)
    return form::path;
  return std::nullopt;
}

/// Local time, since a person compares it with the clock on the wall.
std::string show_time(const std::string& iso, bool whole) {
  auto at = read_iso(iso);
  if (!at || whole)
    return iso;
  std::time_t seconds = *at / 1'000'000;
  std::tm local{};
  ::localtime_r(&seconds, &local);
  char out[32];
  std::strftime(out, sizeof out, "%Y-%m-%dT%H:%M:%S", &local);
  return out;
}

std::string cell(const json_value& row, const column& c, bool wide) {
  auto there = find(row, c.path);
  if (!there)
    return "-";
  if (there->IsBool())
    return there->GetBool() ? "yes" : "no";
  switch (c.shown) {
  case column::seconds:
    return show_duration(client::number_at(row, c.path));
  case column::bytes:
    return show_bytes(client::number_at(row, c.path));
  case column::time:
    return show_time(text_of(*there), wide);
  case column::data:
    return harmless(client::write_json(*there));
  case column::text:
  case column::prose:
  case column::state:
  case column::number:
    break;
  }
  if (there->IsArray() && there->Size() > 0 && (*there)[0].IsString()) {
    std::string all;
    for (auto& each : there->GetArray())
      all += (all.empty() ? "" : ",") + text_of(each);
    return harmless(all);
  }
  auto text = harmless(text_of(*there));
  return text.empty() ? "\"\"" : text;
}

bool right_aligned(const column& c) {
  return c.shown == column::number || c.shown == column::seconds ||
         c.shown == column::bytes;
}

/// Narrows the columns of payloads and error texts, the widest first, until the
/// table fits. Other values are arguments of the next command, so they are cut
/// only if they are wider than the whole terminal. Returns whether it cut any.
bool fit(std::vector<size_t>& widths, const columns& shown,
         size_t terminal_width) {
  constexpr size_t least = 16;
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
      if ((shown[i].shown == column::data || shown[i].shown == column::prose) &&
          widths[i] > (widest ? *widest : least))
        widest = &widths[i];
    if (!widest)
      break;
    --*widest;
  }
  return widths != natural;
}

std::string padded(const std::string& text, size_t columns, bool right) {
  auto w = width(text);
  std::string space(w < columns ? columns - w : 0, ' ');
  return right ? space + text : text + space;
}

/// Who has seen enough, like `head`, makes no mistake.
stop cannot_write() {
  return errno == EPIPE ? stop{exit_code::done}
                        : stop{exit_code::failed, "Cannot write the output."};
}

void put(std::FILE* to, std::string_view text) {
  if (std::fwrite(text.data(), 1, text.size(), to) != text.size())
    throw cannot_write();
}

} // namespace

output::output(const arguments& in, const surroundings& where)
  : where_(where), asked_(in.given("output")), headers_(!in.on("no-headers")),
    quiet_(in.on("quiet")) {
  colour_ = in.given("color")
              ? in.on("color")
              : !in.on("no-color") && where.terminal && where.colour_wanted;
  if (!asked_) {
    form_ = where.terminal ? form::table : form::json;
    return;
  }
  auto name = in.text("output");
  auto known = form_named(name);
  if (!known)
    throw stop{
      exit_code::mistake,
      fmt::format("--output is table, wide, json, ndjson, yaml, raw or "
                  "jsonpath=<expression>, not \"{}\".",
                  name)};
  form_ = *known;
  if (form_ == form::path) {
    path_ = name.substr(path_prefix.size());
    if (auto wrong = json_path_mistake(path_); !wrong.empty())
      throw stop{exit_code::mistake, wrong};
  }
}

void output::data(const json_value& what, bool rows, std::string_view raw) {
  switch (form_) {
  case form::table:
  case form::wide:
  case form::json:
    return put(stdout, harmless_json(client::write_indented_json(what)) + "\n");
  case form::ndjson:
    if (!rows)
      return json_line(what);
    for (auto& row : what.GetArray())
      json_line(row);
    return;
  case form::yaml:
    return put(stdout, write_yaml(what));
  case form::raw:
    if (raw.empty())
      return json_line(what);
    put(stdout, where_.terminal ? harmless_json(raw) : std::string{raw});
    return put(stdout, raw.back() == '\n' ? "" : "\n");
  case form::path:
    auto found = apply_json_path(path_, what);
    return put(stdout,
               (where_.terminal ? harmless_lines(found) : found) + "\n");
  }
}

std::string output::painted(std::string_view word) const {
  constexpr std::string_view good =
    "healthy Stable ready completed yes leader ok "
    "up";
  constexpr std::string_view bad =
    "now unhealthy Dead dead_letter no failed down wrong";
  constexpr std::string_view middling =
    "today Lagging processing paused leased candidate learner warning";
  auto trimmed =
    word.substr(std::min(word.find_first_not_of(' '), word.size()));
  trimmed = trimmed.substr(0, trimmed.find(' '));
  auto paint = one_of(trimmed, bad)        ? "31"
               : one_of(trimmed, middling) ? "33"
               : one_of(trimmed, good)     ? "32"
                                           : "";
  return colour_ && *paint ? fmt::format("\x1b[{}m{}\x1b[0m", paint, word)
                           : std::string{word};
}

void output::list(const json_value& rows, const columns& how,
                  std::string_view raw) {
  if (!for_people())
    return data(rows, true, raw);
  columns shown;
  for (auto& c : how)
    if (!c.wide || form_ == form::wide)
      shown.push_back(c);
  std::vector<std::vector<std::string>> cells;
  std::vector<size_t> widths;
  for (auto& c : shown)
    widths.push_back(headers_ ? width(c.title) : 0);
  for (auto& row : rows.GetArray()) {
    auto& line = cells.emplace_back();
    for (size_t i = 0; i < shown.size(); ++i) {
      line.push_back(cell(row, shown[i], form_ == form::wide));
      widths[i] = std::max(widths[i], width(line.back()));
    }
  }
  bool cut = where_.terminal && where_.columns > 0 && form_ == form::table &&
             fit(widths, shown, where_.columns);
  auto print = [&](const std::vector<std::string>& line, bool head) {
    std::string out;
    for (size_t i = 0; i < line.size(); ++i) {
      auto text = shortened(line[i], std::max<size_t>(widths[i], 1));
      bool last = i + 1 == line.size() && !right_aligned(shown[i]);
      if (!last)
        text = padded(text, widths[i], right_aligned(shown[i]));
      out += i == 0 ? "" : "  ";
      out += !head && shown[i].shown == column::state ? painted(text) : text;
    }
    put(stdout, out + "\n");
  };
  if (headers_) {
    std::vector<std::string> titles;
    for (auto& c : shown)
      titles.emplace_back(c.title);
    print(titles, true);
  }
  for (auto& line : cells)
    print(line, false);
  if (cut)
    note("Values with … are shortened; -o wide shows them whole.");
}

void output::one(const json_value& what, const columns& how,
                 std::string_view raw) {
  if (!for_people())
    return data(what, false, raw);
  size_t widest = 0;
  for (auto& c : how)
    widest = std::max(widest, width(c.title));
  for (auto& c : how) {
    if (c.wide && form_ != form::wide)
      continue;
    auto text = cell(what, c, form_ == form::wide);
    put(stdout, padded(std::string{c.title}, widest, false) + "  " +
                  (c.shown == column::state ? painted(text) : text) + "\n");
  }
}

void output::outcome(const std::string& sentence, const json_value& what) {
  if (asked_ && !for_people())
    return data(what, false, "");
  if (!quiet_)
    line(sentence);
}

void output::json_line(const json_value& what) {
  json_line(client::write_json(what));
}

void output::json_line(std::string_view text) {
  put(stdout, harmless_json(text) + "\n");
}

void output::json_text(const json_value& what) {
  put(stdout, harmless_json(client::write_indented_json(what)) + "\n");
}

void output::line(std::string_view text) {
  put(stdout, harmless(text) + "\n");
}

void output::heading(std::string_view level, std::string_view text) {
  constexpr size_t level_width = 7;
  auto word = padded(harmless(level), level_width, false);
  auto shown = word;
  for (auto& c : shown)
    c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  // Its colour is that of the level's own name.
  auto colour = painted(word);
  if (auto at = colour.find(word); at != colour.npos)
    colour.replace(at, word.size(), shown);
  put(stdout, colour + harmless(text) + "\n");
}

void output::text(std::string_view text) {
  put(stdout, where_.terminal ? harmless_lines(text) : std::string{text});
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
  auto line = "queenctl: " + harmless_lines(text) + "\n";
  std::fwrite(line.data(), 1, line.size(), stderr);
}

void output::progress(std::string_view text) {
  if (!where_.error_terminal || quiet_ || (text.empty() && !progress_shown_))
    return;
  auto room = where_.columns > 1 ? where_.columns - 1 : 79;
  auto line = "\r\x1b[K" + shortened(harmless(text), room);
  std::fwrite(line.data(), 1, line.size(), stderr);
  std::fflush(stderr);
  progress_shown_ = !text.empty();
}

void output::flush() {
  progress("");
  if (std::fflush(stdout) != 0)
    throw cannot_write();
}

} // namespace queen::ctl
