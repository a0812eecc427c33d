#include "net/client/ctl/command.hpp"

#include <algorithm>

namespace queen::ctl {

const std::vector<command>& all_commands() {
  static const std::vector<command> all = [] {
    std::vector<command> out;
    for (auto part :
         {&message_commands, &work_commands, &queue_commands, &group_commands,
          &dead_letter_commands, &reading_commands, &key_commands,
          &timer_commands, &lock_commands, &operator_commands, &number_commands,
          &cluster_commands, &context_commands, &tool_commands})
      for (auto& row : part())
        out.push_back(std::move(row));
    return out;
  }();
  return all;
}

const std::vector<flag>& common_flags() {
  static const std::vector<flag> all{
    {.name = "server",
     .value = takes::text,
     .help = "the broker's address, several of one cluster with commas "
             "($QUEEN_SERVER)"},
    {.name = "token",
     .value = takes::text,
     .help = "the token to show it ($QUEEN_TOKEN)"},
    {.name = "context",
     .value = takes::text,
     .help = "which of the config file's contexts to use; it wins over "
             "$QUEEN_SERVER and $QUEEN_TOKEN"},
    {.name = "config",
     .value = takes::file,
     .help = "the config file ($QUEEN_CONFIG, else ~/.queen/config.yaml)"},
    {.name = "output",
     .value = takes::text,
     .help = "table, wide, json, ndjson, yaml, raw or jsonpath=<expression>; "
             "table on a terminal, json on a pipe",
     .letter = 'o'},
    {.name = "no-headers", .help = "tables without their first line"},
    {.name = "quiet",
     .help = "no messages about progress and success",
     .letter = 'q'},
    {.name = "color", .help = "colours also where no terminal is"},
    {.name = "no-color", .help = "no colours ($NO_COLOR)"},
    {.name = "insecure", .help = "takes any certificate of the broker"},
    {.name = "version", .help = "prints the version of queenctl"},
    {.name = "help", .help = "what this command does", .letter = 'h'},
  };
  return all;
}

std::string_view group_of(const command& c) {
  auto space = c.name.rfind(' ');
  return space == c.name.npos ? "" : c.name.substr(0, space);
}

std::string_view last_word(const command& c) {
  return c.name.substr(c.name.rfind(' ') + 1); // npos + 1 is 0
}

std::vector<std::string_view> words_of(std::string_view list) {
  std::vector<std::string_view> out;
  while (!list.empty()) {
    auto space = list.find(' ');
    if (space != 0)
      out.push_back(list.substr(0, space));
    list = space == list.npos ? "" : list.substr(space + 1);
  }
  return out;
}

bool one_of(std::string_view word, std::string_view list) {
  auto all = words_of(list);
  return std::find(all.begin(), all.end(), word) != all.end();
}

template <class Fits>
static const flag* first_flag(const command* c, Fits fits) {
  if (c)
    for (auto& f : c->flags)
      if (fits(f))
        return &f;
  for (auto& f : common_flags())
    if (fits(f))
      return &f;
  return nullptr;
}

const flag* flag_named(const command* c, std::string_view name) {
  return first_flag(
    c, [&](auto& f) { return f.name == name || one_of(name, f.also); });
}

const flag* flag_lettered(const command* c, char letter) {
  return first_flag(c, [&](auto& f) { return f.letter == letter; });
}

const command* command_named(std::string_view above, std::string_view word) {
  for (auto& c : all_commands())
    if (group_of(c) == above && (last_word(c) == word || one_of(word, c.also)))
      return &c;
  return nullptr;
}

} // namespace queen::ctl
