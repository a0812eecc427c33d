#include "net/client/ctl/arguments.hpp"

#include "net/client/ctl/times.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <numeric>
#include <utility>

namespace queen::ctl {

namespace {

[[noreturn]] void mistake(const std::string& text) {
  throw stop{exit_code::mistake, text};
}

/// Letters to add, drop or change from one word to the other.
size_t distance(std::string_view a, std::string_view b) {
  std::vector<size_t> row(b.size() + 1);
  std::iota(row.begin(), row.end(), 0);
  for (size_t i = 0; i < a.size(); ++i) {
    auto corner = std::exchange(row[0], i + 1);
    for (size_t j = 0; j < b.size(); ++j) {
      auto changed = corner + (a[i] == b[j] ? 0 : 1);
      corner = row[j + 1];
      row[j + 1] = std::min({changed, corner + 1, row[j] + 1});
    }
  }
  return row.back();
}

/// What other tools call it.
constexpr std::pair<std::string_view, std::string_view> elsewhere[] = {
  {"consumer-group", "cg"}, {"group", "cg"},  {"ls", "list"},
  {"remove", "delete"},     {"rm", "delete"}, {"set", "put"},
  {"show", "get"}};

/// " Did you mean …?", or nothing when no name is near.
std::string nearest(std::string_view word,
                    const std::vector<std::string_view>& names) {
  for (auto& [other, own] : elsewhere)
    if (word == other && std::count(names.begin(), names.end(), own) != 0)
      return fmt::format(" Did you mean \"{}\"?", own);
  std::string_view best;
  size_t off = std::max<size_t>(2, word.size() / 3) + 1;
  for (auto name : names)
    if (auto d = distance(word, name); d < off) {
      best = name;
      off = d;
    }
  return best.empty() ? "" : fmt::format(" Did you mean \"{}\"?", best);
}

std::vector<std::string_view> names_below(std::string_view above) {
  std::vector<std::string_view> out;
  for (auto& c : all_commands())
    if (group_of(c) == above)
      out.push_back(last_word(c));
  return out;
}

std::vector<std::string_view> names_of_flags(const command* c) {
  std::vector<std::string_view> out;
  if (c)
    for (auto& f : c->flags)
      out.push_back(f.name);
  for (auto& f : common_flags())
    out.push_back(f.name);
  return out;
}

std::string help_of(const command* c) {
  return fmt::format(" See queenctl {}{}--help.", c ? c->name : "",
                     c ? " " : "");
}

bool is_yes(std::string_view text) {
  return text == "true" || text == "1" || text == "yes";
}

bool is_number(const std::string& text) {
  int64_t out = 0;
  auto end = text.data() + text.size();
  auto got = std::from_chars(text.data(), end, out);
  return got.ec == std::errc{} && got.ptr == end && out >= 0;
}

void check_value(const flag& f, const std::string& value) {
  if (!f.choices.empty() && !one_of(value, f.choices))
    mistake(fmt::format("--{} is one of {}, not \"{}\".", f.name,
                        fmt::join(words_of(f.choices), ", "), value));
  switch (f.value) {
  case takes::nothing:
    if (!is_yes(value) && value != "false" && value != "0" && value != "no")
      mistake(fmt::format("--{} is true or false, not \"{}\".", f.name, value));
    return;
  case takes::number:
    if (!is_number(value))
      mistake(fmt::format("--{} is a whole number from 0, not \"{}\".", f.name,
                          value));
    return;
  case takes::duration:
    if (!read_duration(value))
      mistake(fmt::format(
        "--{} is a duration in whole milliseconds, like 10s, 5m or 250ms, not "
        "\"{}\".",
        f.name, value));
    return;
  case takes::text:
  case takes::time: // has its meaning only beside the clock
  case takes::file:
  case takes::folder:
  case takes::queue:
  case takes::group:
    return;
  }
}

} // namespace

void arguments::add(const flag& f, std::string value) {
  check_value(f, value);
  flags_[std::string{f.name}].push_back(std::move(value));
}

arguments arguments::read(const std::vector<std::string>& line) {
  arguments out;
  bool flags_over = false;
  for (size_t i = 0; i < line.size(); ++i) {
    std::string_view word = line[i];
    bool below_zero = word.size() > 1 && word[1] >= '0' && word[1] <= '9';
    if (flags_over || word.size() < 2 || word[0] != '-' || below_zero) {
      // Words name commands for as long as there are commands below.
      if (!flags_over && out.words_.empty() &&
          (!out.what_ || !out.what_->run)) {
        auto above = out.what_ ? out.what_->name : "";
        out.what_ = command_named(above, word);
        if (!out.what_)
          mistake(fmt::format("\"{}{}{}\" is no command.{}", above,
                              above.empty() ? "" : " ", word,
                              nearest(word, names_below(above))));
      } else {
        out.words_.emplace_back(word);
      }
      continue;
    }
    if (word == "--") {
      flags_over = true;
      continue;
    }
    auto take_next = [&](const flag& f) {
      if (i + 1 == line.size())
        mistake(fmt::format("--{} needs a value.", f.name));
      return line[++i];
    };
    if (word[1] == '-') {
      auto equals = word.find('=');
      auto name = word.substr(2, equals == word.npos ? equals : equals - 2);
      auto f = flag_named(out.what_, name);
      if (!f)
        mistake(fmt::format("--{} is no flag here.{}{}", name,
                            nearest(name, names_of_flags(out.what_)),
                            help_of(out.what_)));
      if (equals != word.npos)
        out.add(*f, std::string{word.substr(equals + 1)});
      else
        out.add(*f, f->value == takes::nothing ? "true" : take_next(*f));
      continue;
    }
    // -q, -n 5, -n5, -n=5, and -qn 5
    for (size_t at = 1; at < word.size(); ++at) {
      auto f = flag_lettered(out.what_, word[at]);
      if (!f)
        mistake(
          fmt::format("-{} is no flag here.{}", word[at], help_of(out.what_)));
      if (f->value == takes::nothing) {
        out.add(*f, "true");
        continue;
      }
      auto rest = word.substr(at + 1);
      if (!rest.empty() && rest[0] == '=')
        rest.remove_prefix(1);
      out.add(*f, rest.empty() ? take_next(*f) : std::string{rest});
      break;
    }
  }
  if (out.what_ && out.what_->run && !out.on("help") && !out.on("version"))
    out.check_words();
  return out;
}

void arguments::check_words() const {
  auto wanted = words_of(what_->arguments);
  auto needed = static_cast<size_t>(std::count_if(
    wanted.begin(), wanted.end(), [](auto word) { return word[0] == '<'; }));
  bool any_more =
    !wanted.empty() && wanted.back().find("...") != wanted.back().npos;
  if (words_.size() < needed)
    mistake(fmt::format("queenctl {} needs {}.{}", what_->name,
                        fmt::join(wanted, " "), help_of(what_)));
  if (words_.size() > wanted.size() && !any_more)
    mistake(fmt::format("\"{}\" is one argument too many.{}",
                        words_[wanted.size()], help_of(what_)));
}

bool arguments::given(std::string_view flag) const {
  return flags_.find(flag) != flags_.end();
}

std::string arguments::text(std::string_view flag) const {
  auto it = flags_.find(flag);
  if (it != flags_.end())
    return it->second.back();
  auto known = flag_named(what_, flag);
  if (!known)
    throw std::logic_error(
      fmt::format("--{} is not in the table of commands", flag));
  return std::string{known->usual};
}

std::vector<std::string> arguments::texts(std::string_view flag) const {
  auto values = flags_.find(flag);
  return values == flags_.end() ? std::vector<std::string>{} : values->second;
}

std::vector<std::string> arguments::overridden_flags() const {
  std::vector<std::string> names;
  for (auto& [name, values] : flags_)
    if (values.front() != values.back() && !flag_named(what_, name)->repeatable)
      names.push_back(name);
  return names;
}

int64_t arguments::whole_seconds(std::string_view flag) const {
  auto length_ms = duration(flag).count();
  if (length_ms % 1000 != 0)
    mistake(
      fmt::format("--{} takes whole seconds, not \"{}\".", flag, text(flag)));
  return length_ms / 1000;
}

bool arguments::on(std::string_view flag) const {
  return is_yes(text(flag));
}

int64_t arguments::number(std::string_view flag) const {
  auto value = text(flag);
  int64_t out = 0;
  std::from_chars(value.data(), value.data() + value.size(), out);
  return out;
}

std::chrono::milliseconds arguments::duration(std::string_view flag) const {
  return read_duration(text(flag)).value_or(std::chrono::milliseconds{0});
}

} // namespace queen::ctl
