#include "net/ctl/help.hpp"

#include "config/version.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace queen::ctl {

namespace {

std::string_view value_name(const flag& definition) {
  switch (definition.type) {
  case flag_type::none:
    return "";
  case flag_type::text:
    return "text";
  case flag_type::number:
  case flag_type::decimal:
    return "number";
  case flag_type::size:
    return "size";
  case flag_type::duration:
    return "duration";
  case flag_type::time:
    return "time";
  case flag_type::file:
    return "file";
  case flag_type::directory:
    return "directory";
  case flag_type::queue:
    return "queue";
  case flag_type::group:
    return "group";
  }
  return "";
}

/// "-n, --limit number"
std::string flag_synopsis(const flag& definition) {
  auto out = definition.shorthand
               ? fmt::format("-{}, --{}", definition.shorthand, definition.name)
               : fmt::format("--{}", definition.name);
  for (auto alias : split_words(definition.aliases))
    out += fmt::format(", --{}", alias);
  if (auto value = value_name(definition); !value.empty())
    out += fmt::format(" {}", value);
  return out;
}

std::string flag_help(const flag& definition) {
  std::string out{definition.help};
  if (!definition.choices.empty())
    out += fmt::format(". One of: {}",
                       fmt::join(split_words(definition.choices), ", "));
  if (definition.default_value == "true")
    out +=
      fmt::format(" (default true; disable with --{}=false)", definition.name);
  else if (!definition.default_value.empty() && definition.default_value != "0")
    out += fmt::format(" (default {})", definition.default_value);
  return out;
}

/// Two columns, the second wrapped.
std::string
table(const std::vector<std::pair<std::string, std::string>>& rows) {
  constexpr size_t page_width = 80;
  constexpr size_t left_max = 30;
  size_t left = 0;
  for (auto& [label, description] : rows)
    left = std::max(left, std::min(label.size(), left_max));
  std::string out;
  for (auto& [label, description] : rows) {
    auto line = "  " + label;
    if (label.size() > left) {
      out += line + "\n";
      line.clear();
    }
    line.resize(left + 4, ' ');
    for (auto word : split_words(description)) {
      if (line.size() + word.size() > page_width && line.size() > left + 4) {
        out += line.substr(0, line.find_last_not_of(' ') + 1) + "\n";
        line.assign(left + 4, ' ');
      }
      line.append(word).append(" ");
    }
    out += line.substr(0, line.find_last_not_of(' ') + 1) + "\n";
  }
  return out;
}

std::string flag_table(const std::vector<flag>& flags) {
  std::vector<std::pair<std::string, std::string>> rows;
  for (auto& definition : flags)
    rows.emplace_back(flag_synopsis(definition), flag_help(definition));
  return table(rows);
}

std::vector<const command*> subcommands(std::string_view parent) {
  std::vector<const command*> out;
  for (auto& cmd : all_commands())
    if (parent_name(cmd) == parent)
      out.push_back(&cmd);
  return out;
}

std::string command_table(std::string_view parent) {
  std::vector<std::pair<std::string, std::string>> rows;
  for (auto cmd : subcommands(parent))
    rows.emplace_back(std::string{leaf_name(*cmd)}, std::string{cmd->help});
  return table(rows);
}

std::string usage(const command& cmd) {
  return fmt::format("queenctl {}{}{}{}", cmd.name,
                     cmd.arguments.empty() ? "" : " ", cmd.arguments,
                     cmd.flags.empty() ? "" : " [flags]");
}

constexpr std::string_view exit_codes[][2] = {
  {"0", "Success"},
  {"1",
   "Usage error: invalid flags, arguments or input, or an unknown resource"},
  {"2", "The broker is unreachable or the request failed"},
  {"3", "Authentication or authorization failed"},
  {"4", "Nothing to do, such as no messages or no dead letters"},
  {"130", "Interrupted by Ctrl-C"}};

constexpr std::string_view any_level_note = "Also works at format level 10.";

} // namespace

std::string help_page(const command* cmd) {
  if (!cmd)
    return fmt::format("queenctl {}, the command-line client for the Queen "
                       "message broker.\n\nCommands (run 'queenctl <command> "
                       "--help' for details):\n{}\nGlobal flags:\n{}",
                       version, command_table(""), flag_table(common_flags()));
  auto out =
    cmd->run ? usage(*cmd) : fmt::format("queenctl {} <command>", cmd->name);
  out += fmt::format("\n\n{}.\n", cmd->help);
  if (!cmd->aliases.empty())
    out +=
      fmt::format("Aliases: {}\n", fmt::join(split_words(cmd->aliases), ", "));
  if (cmd->any_level)
    out += fmt::format("{}\n", any_level_note);
  if (!cmd->details.empty())
    out += fmt::format("\n{}\n", cmd->details);
  if (!subcommands(cmd->name).empty())
    out += fmt::format("\nCommands:\n{}", command_table(cmd->name));
  if (!cmd->flags.empty())
    out += fmt::format("\nFlags:\n{}", flag_table(cmd->flags));
  return out + "\nRun 'queenctl --help' for global flags.\n";
}

// -- the manual page ----------------------------------------------------------

static std::string roff(std::string_view text) {
  std::string out;
  for (char c : text)
    switch (c) {
    case '\\':
      out += "\\e";
      break;
    case '-':
      out += "\\-";
      break;
    case '\n':
      out += "\n.br\n";
      break;
    default:
      out += c;
    }
  // roff treats a line that starts with one of these as a request.
  if (!out.empty() && (out[0] == '.' || out[0] == '\''))
    out.insert(0, "\\&");
  return out;
}

static std::string roff_flags(const std::vector<flag>& flags) {
  std::string out;
  for (auto& definition : flags)
    out += fmt::format(".TP\n\\fB{}\\fR\n{}\n", roff(flag_synopsis(definition)),
                       roff(flag_help(definition)));
  return out;
}

std::string manual_page() {
  auto out =
    fmt::format(".TH QUEENCTL 1 \"\" \"Queen {}\" \"User Commands\"\n.SH "
                "NAME\nqueenctl \\- command-line client for the Queen message "
                "broker\n.SH SYNOPSIS\n\\fBqueenctl\\fR \\fIcommand\\fR "
                "[\\fIflags\\fR]\n.SH COMMANDS\n",
                version);
  for (auto& cmd : all_commands()) {
    if (!cmd.run)
      continue;
    out += fmt::format(".SS {}\n{}.\n", roff(usage(cmd)), roff(cmd.help));
    if (cmd.any_level)
      out += fmt::format("{}\n", any_level_note);
    if (!cmd.details.empty())
      out += fmt::format(".PP\n{}\n", roff(cmd.details));
    out += roff_flags(cmd.flags);
  }
  out += ".SH OPTIONS\nThese flags apply to all commands.\n" +
         roff_flags(common_flags());
  out += ".SH EXIT STATUS\n";
  for (auto& [code, meaning] : exit_codes)
    out += fmt::format(".TP\n\\fB{}\\fR\n{}\n", code, roff(meaning));
  return out + ".SH FILES\n.TP\n\\fI~/.queen/config.yaml\\fR\nContexts: named "
               "brokers and the sources of their tokens\n";
}

// -- the Markdown reference ---------------------------------------------------

static std::string markdown_cell(std::string_view text) {
  std::string out;
  for (char character : text)
    out += character == '|' ? std::string{"\\|"} : std::string(1, character);
  return out;
}

/// The command itself and those at any depth below it, without mere groups.
static std::vector<const command*> runnable_commands(const command* top) {
  std::vector<const command*> out;
  if (top->run)
    out.push_back(top);
  for (auto child : subcommands(top->name))
    for (auto cmd : runnable_commands(child))
      out.push_back(cmd);
  return out;
}

std::string markdown_reference() {
  std::string out;
  for (auto top : subcommands("")) {
    out += fmt::format("\n### {}\n\n{}.", top->name, top->help);
    if (!top->aliases.empty())
      out += fmt::format(" Aliases: `{}`.",
                         fmt::join(split_words(top->aliases), "`, `"));
    out += "\n";
    for (auto cmd : runnable_commands(top)) {
      out += fmt::format("\n`{}`", usage(*cmd));
      if (cmd != top)
        out += fmt::format(": {}.", cmd->help);
      if (cmd != top && !cmd->aliases.empty())
        out += fmt::format(" Aliases: `{}`.",
                           fmt::join(split_words(cmd->aliases), "`, `"));
      if (cmd->any_level)
        out += fmt::format("{} {}", cmd == top ? ":" : "", any_level_note);
      out += "\n";
      if (cmd->flags.empty())
        continue;
      out += "\n| Flag | Description |\n| --- | --- |\n";
      for (auto& definition : cmd->flags)
        out += fmt::format("| `{}` | {} |\n", flag_synopsis(definition),
                           markdown_cell(flag_help(definition)));
    }
  }
  return out;
}

// -- completion ---------------------------------------------------------------

namespace {

flag_type kind_of_argument(std::string_view word) {
  auto name = word.substr(1, word.size() - 2);
  if (name == "queue")
    return flag_type::queue;
  if (name == "cg")
    return flag_type::group;
  if (name == "folder")
    return flag_type::directory;
  return name == "file" ? flag_type::file : flag_type::text;
}

void add_values(const flag& definition, completions& out) {
  for (auto choice : split_words(definition.choices))
    out.candidates.push_back({std::string{choice}, ""});
  if (definition.name == "output")
    for (auto format : {"table", "wide", "json", "ndjson", "yaml", "raw"})
      out.candidates.push_back({format, ""});
  out.dynamic_type = definition.type;
}

/// Rejoins `--queue=ord`, which bash splits into three words.
std::vector<std::string> join_equals(const std::vector<std::string>& words,
                                     bool& split) {
  std::vector<std::string> out;
  for (size_t i = 0; i < words.size(); ++i) {
    if (words[i] == "=" && !out.empty() && out.back().substr(0, 2) == "--") {
      split = i + 2 >= words.size();
      out.back() += "=" + (i + 1 < words.size() ? words[i + 1] : "");
      ++i;
    } else {
      out.push_back(words[i]);
    }
  }
  return out;
}

} // namespace

completions complete(const std::vector<std::string>& given) {
  completions out;
  bool split = false;
  auto words = join_equals(given, split);
  if (words.empty())
    words.emplace_back();
  std::string_view last = words.back();
  const command* cmd = nullptr;
  const flag* pending_flag = nullptr; // still needs its value
  size_t arguments = 0;
  for (size_t i = 0; i + 1 < words.size(); ++i) {
    std::string_view word = words[i];
    if (pending_flag) {
      pending_flag = nullptr;
    } else if (word.size() > 1 && word[0] == '-') {
      auto definition = word[1] == '-' ? find_flag(cmd, word.substr(2))
                                       : find_shorthand_flag(cmd, word.back());
      pending_flag = definition && definition->type != flag_type::none
                       ? definition
                       : nullptr;
    } else if (!cmd || !cmd->run ||
               (arguments == 0 && find_command(cmd->name, word))) {
      cmd = find_command(cmd ? cmd->name : "", word);
      if (!cmd)
        return out;
    } else {
      ++arguments;
    }
  }
  if (pending_flag) {
    add_values(*pending_flag, out);
  } else if (auto equals = last.find('=');
             last.substr(0, 2) == "--" && equals != last.npos) {
    if (auto definition = find_flag(cmd, last.substr(2, equals - 2)))
      add_values(*definition, out);
    if (!split)
      out.prefix = last.substr(0, equals + 1);
    last.remove_prefix(equals + 1);
  } else if (!last.empty() && last[0] == '-') {
    auto add = [&](const std::vector<flag>& flags) {
      for (auto& definition : flags)
        out.candidates.push_back(
          {fmt::format("--{}", definition.name), std::string{definition.help}});
    };
    if (cmd)
      add(cmd->flags);
    add(common_flags());
  } else if (!cmd || !cmd->run) {
    for (auto c : subcommands(cmd ? cmd->name : ""))
      out.candidates.push_back(
        {std::string{leaf_name(*c)}, std::string{c->help}});
  } else if (auto parameters = split_words(cmd->arguments);
             arguments < parameters.size()) {
    out.dynamic_type = kind_of_argument(parameters[arguments]);
  }
  auto is_mismatch = [&](const candidate& c) {
    return c.value.compare(0, last.size(), last) != 0;
  };
  out.candidates.erase(
    std::remove_if(out.candidates.begin(), out.candidates.end(), is_mismatch),
    out.candidates.end());
  return out;
}

std::string completion_script(std::string_view shell) {
  // The scripts call queenctl for candidates, so they never go out of date.
  // Queue names are untrusted and are quoted before they reach the command
  // line.
  if (shell == "bash")
    return R"(# bash completion of queenctl
_queenctl() {
  local line value
  COMPREPLY=()
  while IFS= read -r line; do
    value=${line%%$'\t'*}
    case $value in
    :files)
      compopt -o filenames
      mapfile -t COMPREPLY < <(compgen -f -- "${COMP_WORDS[COMP_CWORD]}")
      ;;
    :folders)
      compopt -o filenames
      mapfile -t COMPREPLY < <(compgen -d -- "${COMP_WORDS[COMP_CWORD]}")
      ;;
    *)
      printf -v value %q "$value"
      COMPREPLY+=("$value")
      ;;
    esac
  done < <("${COMP_WORDS[0]}" __complete "${COMP_WORDS[@]:1:COMP_CWORD}" \
    2>/dev/null)
}
complete -F _queenctl queenctl
)";
  if (shell == "zsh")
    return R"(#compdef queenctl
_queenctl() {
  local line value
  local -a values shown
  while IFS= read -r line; do
    value=${line%%$'\t'*}
    case $value in
    :files) _files ;;
    :folders) _files -/ ;;
    *)
      values+=("$value")
      shown+=("$value  ${line#*$'\t'}")
      ;;
    esac
  done < <("${words[1]}" __complete "${(@Q)words[2,CURRENT]}" 2>/dev/null)
  (( $#values )) && compadd -l -d shown -a values
}
if [ "$funcstack[1]" = _queenctl ]; then
  _queenctl "$@"
else
  compdef _queenctl queenctl
fi
)";
  if (shell == "fish")
    return R"(# fish completion of queenctl
function __queenctl_complete
    set -l words (commandline -opc)
    set -l now (commandline -ct)
    for line in ($words[1] __complete $words[2..-1] "$now" 2>/dev/null)
        switch $line
            case ':files'
                __fish_complete_path "$now"
            case ':folders'
                __fish_complete_directories "$now"
            case '*'
                printf '%s\n' $line
        end
    end
end
complete -c queenctl -f -a '(__queenctl_complete)'
)";
  return "";
}

} // namespace queen::ctl
