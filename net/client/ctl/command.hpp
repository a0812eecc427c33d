// The table of commands. Parsing, help, completion and the manual page are all
// made from its rows, so a command or flag that works is also documented.

#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

namespace queen::ctl {

class job;

/// What a flag or an argument takes; completion offers values of that kind.
enum class takes : uint8_t {
  nothing, // a switch: --wait, --wait=false
  text,
  number,   // whole, not negative
  duration, // "10s", "1m30s", "250ms"
  time,     // "5m ago", "now", ISO 8601, a date
  file,
  folder,
  queue,
  group
};

struct flag {
  std::string_view name;
  takes value = takes::nothing;
  std::string_view help;
  std::string_view usual = ""; // a switch that is on has "true"
  char letter = 0;
  std::string_view also = "";    // another name
  std::string_view choices = ""; // the only values, with spaces between them
  bool repeatable = false;
};

struct command {
  std::string_view name;           // with those above it: "queue list"
  std::string_view help;           // a sentence without its full stop
  std::string_view arguments = ""; // "<queue> [partition]"
  std::string_view also = "";      // other names of its last word
  std::vector<flag> flags = {};
  int (*run)(job&) = nullptr; // null: only has commands below it
  std::string_view more = ""; // paragraphs and examples
};

/// Sorted by name within its subject. Each subject has its own file.
const std::vector<command>& all_commands();
/// Those that every command takes.
const std::vector<flag>& common_flags();

/// "dlq" for "dlq redrive".
std::string_view group_of(const command& c);
std::string_view last_word(const command& c);
/// Whether `word` is in `list`, which has spaces between its words.
bool one_of(std::string_view word, std::string_view list);
/// The words of a list.
std::vector<std::string_view> words_of(std::string_view list);
/// Null: there is none.
const flag* flag_named(const command* c, std::string_view name);
const flag* flag_lettered(const command* c, char letter);
/// Null: there is none. `above` is "" for the first word.
const command* command_named(std::string_view above, std::string_view word);

// The rows of each subject.
std::vector<command> message_commands();
std::vector<command> work_commands();
std::vector<command> reading_commands();
std::vector<command> queue_commands();
std::vector<command> group_commands();
std::vector<command> dead_letter_commands();
std::vector<command> key_commands();
std::vector<command> timer_commands();
std::vector<command> lock_commands();
std::vector<command> number_commands();
std::vector<command> operator_commands();
std::vector<command> cluster_commands();
std::vector<command> context_commands();
std::vector<command> tool_commands();

} // namespace queen::ctl
