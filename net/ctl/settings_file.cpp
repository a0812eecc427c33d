#include "net/ctl/settings_file.hpp"

#include "net/ctl/encoding.hpp"

#include <fmt/format.h>

#include <array>
#include <filesystem>
#include <sstream>

#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

namespace queen::ctl {

namespace {

std::string trimmed(const std::string& text) {
  auto first = text.find_first_not_of(" \t\r");
  return first == text.npos
           ? ""
           : text.substr(first, text.find_last_not_of(" \t\r") - first + 1);
}

struct program_result {
  int exit_status = -1; // -1: it did not start, or was killed
  std::string output;
};

program_result run_broker_check(std::vector<std::string> environment) {
  program_result result;
  std::array<int, 2> pipe_ends{};
  if (::pipe2(pipe_ends.data(), O_CLOEXEC) != 0)
    return result;
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  for (auto descriptor : {STDOUT_FILENO, STDERR_FILENO})
    ::posix_spawn_file_actions_adddup2(&actions, pipe_ends[1], descriptor);
  auto program = broker_program();
  std::string flag = "--check";
  std::array<char*, 3> argv{program.data(), flag.data(), nullptr};
  std::vector<char*> envp;
  for (auto& variable : environment)
    envp.push_back(variable.data());
  envp.push_back(nullptr);
  pid_t child = 0;
  bool started = ::posix_spawnp(&child, program.c_str(), &actions, nullptr,
                                argv.data(), envp.data()) == 0;
  ::posix_spawn_file_actions_destroy(&actions);
  ::close(pipe_ends[1]);
  std::array<char, 4096> buffer{};
  for (ssize_t size = 0;
       (size = ::read(pipe_ends[0], buffer.data(), buffer.size())) > 0;)
    result.output.append(buffer.data(), static_cast<size_t>(size));
  ::close(pipe_ends[0]);
  int status = 0;
  if (started && ::waitpid(child, &status, 0) == child && WIFEXITED(status))
    result.exit_status = WEXITSTATUS(status);
  return result;
}

} // namespace

settings_file parse_settings_file(const std::string& bytes) {
  using severity = check_result::severity;
  settings_file file;
  auto text = decode_text(bytes, "the settings file");
  if (text != bytes)
    file.findings.push_back(
      {severity::error, "settings",
       "the file starts with a byte-order mark, which hides its first line "
       "from systemd and shells",
       "Save it as UTF-8 without a byte-order mark."});
  std::istringstream lines{text};
  size_t number = 0;
  for (std::string line; std::getline(lines, line);) {
    ++number;
    auto report = [&](severity level, std::string_view problem,
                      const char* fix) {
      file.findings.push_back(
        {level, "settings", fmt::format("line {}: {}", number, problem), fix});
    };
    line = trimmed(line);
    if (line.empty() || line[0] == '#' || line[0] == ';')
      continue;
    if (line.starts_with("export ") || line.starts_with("export\t")) {
      report(severity::warning,
             "systemd ignores a line that starts with export",
             "Remove the word, unless a shell reads this file.");
      line = trimmed(line.substr(std::string_view{"export"}.size()));
    }
    auto equals = line.find('=');
    auto name = trimmed(line.substr(0, equals));
    auto is_name_character = [](unsigned char c) {
      return std::isalnum(c) != 0 || c == '_';
    };
    if (equals == line.npos || name.empty() ||
        !std::all_of(name.begin(), name.end(), is_name_character)) {
      // The line is not shown: it may be part of a secret.
      report(severity::error, "expected NAME=value", "Correct or remove it.");
      continue;
    }
    auto value = trimmed(line.substr(equals + 1));
    if (name.size() + 1 + value.size() != line.size())
      report(severity::warning, "shells and containers reject spaces around =",
             "Write NAME=value.");
    if (value.starts_with('"') || value.starts_with('\'')) {
      // A quoted value, such as a PEM key, may span lines.
      for (std::string continuation; value.find(value[0], 1) == value.npos &&
                                     std::getline(lines, continuation);
           ++number)
        value += "\n" + trimmed(continuation);
      if (value.size() > 1 && value.back() == value[0])
        value = value.substr(1, value.size() - 2);
      else
        report(severity::error,
               fmt::format(
                 "the value of {} does not end with its closing quote", name),
               "Close the quote, and put comments on lines of their own.");
    } else if (value.contains(" #") || value.contains("\t#")) {
      report(severity::warning,
             "the comment becomes part of the value of " + name,
             "Put comments on lines of their own.");
    }
    if (!file.variables.insert_or_assign(name, value).second)
      report(severity::warning, name + " is set again; the last value wins",
             "Remove one of the lines.");
  }
  return file;
}

std::string broker_program() {
  std::error_code ignored;
  auto directory =
    std::filesystem::read_symlink("/proc/self/exe", ignored).parent_path();
  for (auto& path : {directory / "queend", directory.parent_path() / "queend"})
    if (std::filesystem::is_regular_file(path, ignored))
      return path.string();
  return "queend";
}

std::vector<check_result>
check_with_broker(const std::map<std::string, std::string>& variables) {
  using severity = check_result::severity;
  std::vector<std::string> environment;
  for (auto& [name, value] : variables)
    // Checking a file must not load code that the file names.
    if (!name.starts_with("LD_") && !name.starts_with("OPENSSL_") &&
        name != "GCONV_PATH")
      environment.push_back(fmt::format("{}={}", name, value));
  auto result = run_broker_check(std::move(environment));
  std::vector<check_result> findings;
  bool rejected = false;
  std::istringstream lines{result.output};
  for (std::string line; std::getline(lines, line);) {
    auto text = line.substr(line.find(' ') + 1);
    if (line.starts_with("warning: ")) {
      findings.push_back({severity::warning, "settings", text, ""});
    } else if (line.starts_with("error: ")) {
      rejected = true;
      findings.push_back({severity::error, "settings", text,
                          "The node will not start until this is fixed."});
    }
  }
  if (result.exit_status != 0 && !rejected)
    findings.push_back(
      {severity::warning, "settings",
       "keys, certificates and peers were not checked: no queend that "
       "supports --check could be run",
       "Run this where a queend of this version is installed."});
  return findings;
}

} // namespace queen::ctl
