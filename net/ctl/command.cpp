#include "net/ctl/command.hpp"

#include <algorithm>

namespace queen::ctl {

const std::vector<command>& all_commands() {
  static const std::vector<command> table = [] {
    std::vector<command> out;
    for (auto section : {&message_commands,        &work_commands,
                         &queue_commands,          &job_commands,
                         &consumer_group_commands, &dead_letter_commands,
                         &browse_commands,         &kv_commands,
                         &timer_commands,          &lock_commands,
                         &workflow_commands,       &entity_commands,
                         &outbox_commands,         &diagnostic_commands,
                         &topology_commands,       &analytics_commands,
                         &cluster_commands,        &backup_commands,
                         &archive_commands,        &config_commands,
                         &token_commands,          &encryption_commands,
                         &utility_commands})
      for (auto& row : section())
        out.push_back(std::move(row));
    return out;
  }();
  return table;
}

const std::vector<flag>& common_flags() {
  static const std::vector<flag> flags{
    {.name = "server",
     .type = flag_type::text,
     .help = "Broker address, or a comma-separated list of nodes of one "
             "cluster ($QUEEN_SERVER)"},
    {.name = "token",
     .type = flag_type::text,
     .help = "Bearer token for authentication ($QUEEN_TOKEN)"},
    {.name = "context",
     .type = flag_type::text,
     .help = "Context to use from the config file; overrides $QUEEN_SERVER and "
             "$QUEEN_TOKEN"},
    {.name = "config",
     .type = flag_type::file,
     .help =
       "Path to the config file ($QUEEN_CONFIG; default ~/.queen/config.yaml)"},
    {.name = "output",
     .type = flag_type::text,
     .help =
       "Output format: table, wide, json, ndjson, yaml, raw or "
       "jsonpath=<expression> (default table on a terminal, otherwise json)",
     .shorthand = 'o'},
    {.name = "no-headers", .help = "Omit table headers"},
    {.name = "quiet",
     .help = "Suppress progress and success messages",
     .shorthand = 'q'},
    {.name = "color", .help = "Use color even if the output is not a terminal"},
    {.name = "no-color", .help = "Disable color ($NO_COLOR)"},
    {.name = "ca-cert",
     .type = flag_type::file,
     .help = "PEM file of the certificate authorities to trust instead of the "
             "system's"},
    {.name = "insecure",
     .help = "Skip verification of the broker's TLS certificate"},
    {.name = "version", .help = "Print the queenctl version"},
    {.name = "help", .help = "Show help for the command", .shorthand = 'h'},
  };
  return flags;
}

std::string_view parent_name(const command& cmd) {
  auto space = cmd.name.rfind(' ');
  return space == cmd.name.npos ? "" : cmd.name.substr(0, space);
}

std::string_view leaf_name(const command& cmd) {
  return cmd.name.substr(cmd.name.rfind(' ') + 1); // npos + 1 is 0
}

std::vector<std::string_view> split_words(std::string_view list) {
  std::vector<std::string_view> out;
  while (!list.empty()) {
    auto space = list.find(' ');
    if (space != 0)
      out.push_back(list.substr(0, space));
    list = space == list.npos ? "" : list.substr(space + 1);
  }
  return out;
}

bool contains_word(std::string_view word, std::string_view list) {
  auto words = split_words(list);
  return std::ranges::contains(words, word);
}

template <class Predicate>
static const flag* find_flag_if(const command* cmd, Predicate matches) {
  if (cmd)
    for (auto& definition : cmd->flags)
      if (matches(definition))
        return &definition;
  for (auto& definition : common_flags())
    if (matches(definition))
      return &definition;
  return nullptr;
}

const flag* find_flag(const command* cmd, std::string_view name) {
  return find_flag_if(cmd, [&](auto& definition) {
    return definition.name == name || contains_word(name, definition.aliases);
  });
}

const flag* find_shorthand_flag(const command* cmd, char shorthand) {
  return find_flag_if(
    cmd, [&](auto& definition) { return definition.shorthand == shorthand; });
}

const command* find_command(std::string_view parent, std::string_view word) {
  for (auto& cmd : all_commands())
    if (parent_name(cmd) == parent &&
        (leaf_name(cmd) == word || contains_word(word, cmd.aliases)))
      return &cmd;
  return nullptr;
}

} // namespace queen::ctl
