#include "net/ctl/arguments.hpp"

#include "net/ctl/quantities.hpp"
#include "net/ctl/time_format.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <numeric>
#include <utility>

namespace queen::ctl {

namespace {

[[noreturn]] void throw_usage_error(const std::string& text) {
  throw command_error{exit_code::usage_error, text};
}

/// Levenshtein distance.
size_t edit_distance(std::string_view a, std::string_view b) {
  std::vector<size_t> row(b.size() + 1);
  std::iota(row.begin(), row.end(), 0);
  for (size_t i = 0; i < a.size(); ++i) {
    auto diagonal = std::exchange(row[0], i + 1);
    for (size_t ctx = 0; ctx < b.size(); ++ctx) {
      auto substitution = diagonal + (a[i] == b[ctx] ? 0 : 1);
      diagonal = row[ctx + 1];
      row[ctx + 1] = std::min({substitution, diagonal + 1, row[ctx] + 1});
    }
  }
  return row.back();
}

/// Names that other tools use, with the queenctl equivalent.
constexpr std::pair<std::string_view, std::string_view> common_synonyms[] = {
  {"consumer-group", "cg"}, {"group", "cg"},  {"ls", "list"},
  {"remove", "delete"},     {"rm", "delete"}, {"set", "put"},
  {"show", "get"}};

/// Returns " Did you mean …?", or "" if no name is similar.
std::string did_you_mean(std::string_view word,
                         const std::vector<std::string_view>& names) {
  for (auto& [synonym, canonical] : common_synonyms)
    if (word == synonym &&
        std::count(names.begin(), names.end(), canonical) != 0)
      return fmt::format(" Did you mean \"{}\"?", canonical);
  std::string_view best;
  size_t best_distance = std::max<size_t>(2, word.size() / 3) + 1;
  for (auto name : names)
    if (auto distance = edit_distance(word, name); distance < best_distance) {
      best = name;
      best_distance = distance;
    }
  return best.empty() ? "" : fmt::format(" Did you mean \"{}\"?", best);
}

std::vector<std::string_view> subcommand_names(std::string_view parent) {
  std::vector<std::string_view> out;
  for (auto& cmd : all_commands())
    if (parent_name(cmd) == parent)
      out.push_back(leaf_name(cmd));
  return out;
}

std::vector<std::string_view> flag_names(const command* cmd) {
  std::vector<std::string_view> out;
  if (cmd)
    for (auto& definition : cmd->flags)
      out.push_back(definition.name);
  for (auto& definition : common_flags())
    out.push_back(definition.name);
  return out;
}

std::string help_hint(const command* cmd) {
  return fmt::format(" Run 'queenctl {}{}--help' for usage.",
                     cmd ? cmd->name : "", cmd ? " " : "");
}

bool is_true(std::string_view text) {
  return text == "true" || text == "1" || text == "yes";
}

bool is_number(const std::string& text) {
  int64_t out = 0;
  auto end = text.data() + text.size();
  auto parsed = std::from_chars(text.data(), end, out);
  return parsed.ec == std::errc{} && parsed.ptr == end && out >= 0;
}

void check_value(const flag& definition, const std::string& value) {
  if (!definition.choices.empty() && !contains_word(value, definition.choices))
    throw_usage_error(
      fmt::format("--{} must be one of {}; got \"{}\"", definition.name,
                  fmt::join(split_words(definition.choices), ", "), value));
  switch (definition.type) {
  case flag_type::none:
    if (!is_true(value) && value != "false" && value != "0" && value != "no")
      throw_usage_error(fmt::format("--{} must be true or false; got \"{}\"",
                                    definition.name, value));
    return;
  case flag_type::number:
    if (!is_number(value))
      throw_usage_error(
        fmt::format("--{} must be a non-negative integer; got \"{}\"",
                    definition.name, value));
    return;
  case flag_type::decimal:
    if (!parse_decimal(value))
      throw_usage_error(fmt::format(
        "--{} must be a non-negative number, such as 2 or 0.5; got \"{}\"",
        definition.name, value));
    return;
  case flag_type::size:
    if (!parse_size(value))
      throw_usage_error(fmt::format(
        "--{} must be a size in whole bytes, such as 10MiB or 2GB; got \"{}\"",
        definition.name, value));
    return;
  case flag_type::duration:
    if (!parse_duration(value))
      throw_usage_error(
        fmt::format("--{} must be a duration in whole milliseconds, such as "
                    "10s, 5m or 250ms; got \"{}\"",
                    definition.name, value));
    return;
  case flag_type::text:
  case flag_type::time: // validated when it is resolved against the clock
  case flag_type::file:
  case flag_type::directory:
  case flag_type::queue:
  case flag_type::group:
    return;
  }
}

} // namespace

void arguments::add(const flag& definition, std::string value) {
  check_value(definition, value);
  flags_[std::string{definition.name}].push_back(std::move(value));
}

arguments arguments::parse(const std::vector<std::string>& argv) {
  arguments parsed;
  bool after_double_dash = false;
  for (size_t i = 0; i < argv.size(); ++i) {
    std::string_view word = argv[i];
    bool is_negative_number =
      word.size() > 1 && word[1] >= '0' && word[1] <= '9';
    if (after_double_dash || word.size() < 2 || word[0] != '-' ||
        is_negative_number) {
      // Words select subcommands until a runnable command is reached that has
      // no subcommand of that name.
      if (!after_double_dash && parsed.positionals_.empty() &&
          (!parsed.command_ || !parsed.command_->run ||
           find_command(parsed.command_->name, word))) {
        auto parent = parsed.command_ ? parsed.command_->name : "";
        parsed.command_ = find_command(parent, word);
        if (!parsed.command_)
          throw_usage_error(fmt::format(
            "unknown command \"{}{}{}\".{}", parent, parent.empty() ? "" : " ",
            word, did_you_mean(word, subcommand_names(parent))));
      } else {
        parsed.positionals_.emplace_back(word);
      }
      continue;
    }
    if (word == "--") {
      after_double_dash = true;
      continue;
    }
    auto take_next = [&](const flag& definition) {
      if (i + 1 == argv.size())
        throw_usage_error(
          fmt::format("flag --{} needs a value", definition.name));
      return argv[++i];
    };
    if (word[1] == '-') {
      auto equals = word.find('=');
      auto name = word.substr(2, equals == word.npos ? equals : equals - 2);
      auto definition = find_flag(parsed.command_, name);
      if (!definition)
        throw_usage_error(
          fmt::format("unknown flag --{}.{}{}", name,
                      did_you_mean(name, flag_names(parsed.command_)),
                      help_hint(parsed.command_)));
      if (equals != word.npos)
        parsed.add(*definition, std::string{word.substr(equals + 1)});
      else
        parsed.add(*definition, definition->type == flag_type::none
                                  ? "true"
                                  : take_next(*definition));
      continue;
    }
    // -q, -n 5, -n5, -n=5, and -qn 5
    for (size_t position = 1; position < word.size(); ++position) {
      auto definition = find_shorthand_flag(parsed.command_, word[position]);
      if (!definition)
        throw_usage_error(fmt::format("unknown shorthand flag -{}.{}",
                                      word[position],
                                      help_hint(parsed.command_)));
      if (definition->type == flag_type::none) {
        parsed.add(*definition, "true");
        continue;
      }
      auto rest = word.substr(position + 1);
      if (!rest.empty() && rest[0] == '=')
        rest.remove_prefix(1);
      parsed.add(*definition,
                 rest.empty() ? take_next(*definition) : std::string{rest});
      break;
    }
  }
  if (parsed.command_ && parsed.command_->run && !parsed.enabled("help") &&
      !parsed.enabled("version"))
    parsed.check_argument_count();
  return parsed;
}

void arguments::check_argument_count() const {
  auto expected = split_words(command_->arguments);
  auto required = static_cast<size_t>(
    std::count_if(expected.begin(), expected.end(),
                  [](auto word) { return word[0] == '<'; }));
  bool is_variadic =
    !expected.empty() && expected.back().find("...") != expected.back().npos;
  if (positionals_.size() < required)
    throw_usage_error(fmt::format(
      "missing argument: \"queenctl {}\" takes {}.{}", command_->name,
      fmt::join(expected, " "), help_hint(command_)));
  if (positionals_.size() > expected.size() && !is_variadic)
    throw_usage_error(fmt::format("too many arguments: unexpected \"{}\".{}",
                                  positionals_[expected.size()],
                                  help_hint(command_)));
}

bool arguments::has(std::string_view flag) const {
  return flags_.find(flag) != flags_.end();
}

std::string arguments::text(std::string_view flag) const {
  auto entry = flags_.find(flag);
  if (entry != flags_.end())
    return entry->second.back();
  auto definition = find_flag(command_, flag);
  if (!definition)
    throw std::logic_error(
      fmt::format("flag --{} is not in the command table", flag));
  return std::string{definition->default_value};
}

std::vector<std::string> arguments::texts(std::string_view flag) const {
  auto values = flags_.find(flag);
  return values == flags_.end() ? std::vector<std::string>{} : values->second;
}

std::vector<std::string> arguments::overridden_flags() const {
  std::vector<std::string> names;
  for (auto& [name, values] : flags_)
    if (values.front() != values.back() &&
        !find_flag(command_, name)->repeatable)
      names.push_back(name);
  return names;
}

int64_t arguments::whole_seconds(std::string_view flag) const {
  auto length_ms = duration(flag).count();
  if (length_ms % 1000 != 0)
    throw_usage_error(fmt::format("--{} must be in whole seconds; got \"{}\"",
                                  flag, text(flag)));
  return length_ms / 1000;
}

bool arguments::enabled(std::string_view flag) const {
  return is_true(text(flag));
}

int64_t arguments::number(std::string_view flag) const {
  auto value = text(flag);
  int64_t out = 0;
  std::from_chars(value.data(), value.data() + value.size(), out);
  return out;
}

double arguments::decimal(std::string_view flag) const {
  return parse_decimal(text(flag)).value_or(0);
}

int64_t arguments::size_bytes(std::string_view flag) const {
  return parse_size(text(flag)).value_or(0);
}

std::chrono::milliseconds arguments::duration(std::string_view flag) const {
  return parse_duration(text(flag)).value_or(std::chrono::milliseconds{0});
}

} // namespace queen::ctl
