// The command table. Parsing, help, shell completion and the manual page are
// generated from it, so every command and flag is documented.

#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

namespace queen::ctl {

class command_context;

/// The value type of a flag or argument. It selects validation and completion.
enum class flag_type : uint8_t {
  none, // boolean: --wait, --wait=false
  text,
  number,   // non-negative integer
  decimal,  // non-negative: "2", "1.5"
  size,     // in bytes: "1048576", "10MiB"
  duration, // "10s", "1m30s", "250ms"
  time,     // "5m ago", "now", ISO 8601, a date
  file,
  directory,
  queue,
  group
};

struct flag {
  std::string_view name;
  flag_type type = flag_type::none;
  std::string_view help;
  std::string_view default_value = ""; // "true" for a boolean that is on
  char shorthand = 0;
  std::string_view aliases = ""; // space-separated
  std::string_view choices = ""; // allowed values, space-separated
  bool repeatable = false;
};

struct command {
  std::string_view name;           // including parents: "queue list"
  std::string_view help;           // one sentence, no final period
  std::string_view arguments = ""; // "<queue> [partition]"
  std::string_view aliases = "";   // of the last word, space-separated
  std::vector<flag> flags = {};
  int (*run)(command_context&) = nullptr; // null for a command group
  std::string_view details = "";          // long description and examples
  /// Whether it also works on a cluster below the format level that the SDKs
  /// need, as an operator's tools must during an upgrade or after a restore.
  bool any_level = false;
};

/// All commands, in the order in which help lists them.
const std::vector<command>& all_commands();
/// Flags that every command accepts.
const std::vector<flag>& common_flags();

/// "dlq" for "dlq redrive".
std::string_view parent_name(const command& cmd);
std::string_view leaf_name(const command& cmd);
/// Whether the space-separated `list` contains `word`.
bool contains_word(std::string_view word, std::string_view list);
/// Splits a space-separated list.
std::vector<std::string_view> split_words(std::string_view list);
/// Searches the flags of `cmd`, which may be null, then the common flags.
/// Returns null if there is no match.
const flag* find_flag(const command* cmd, std::string_view name);
const flag* find_shorthand_flag(const command* cmd, char shorthand);
/// Returns null if there is no match. `parent` is "" for a top-level command.
const command* find_command(std::string_view parent, std::string_view word);

// Sections of the table, each defined in its own file.
std::vector<command> message_commands();
std::vector<command> work_commands();
std::vector<command> browse_commands();
std::vector<command> queue_commands();
std::vector<command> job_commands();
std::vector<command> consumer_group_commands();
std::vector<command> dead_letter_commands();
std::vector<command> kv_commands();
std::vector<command> timer_commands();
std::vector<command> lock_commands();
std::vector<command> workflow_commands();
std::vector<command> entity_commands();
std::vector<command> outbox_commands();
std::vector<command> analytics_commands();
std::vector<command> diagnostic_commands();
std::vector<command> topology_commands();
std::vector<command> cluster_commands();
std::vector<command> encryption_commands();
std::vector<command> backup_commands();
std::vector<command> archive_commands();
std::vector<command> config_commands();
std::vector<command> token_commands();
std::vector<command> utility_commands();

} // namespace queen::ctl
