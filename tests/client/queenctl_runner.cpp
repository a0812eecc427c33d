#include "tests/client/queenctl_runner.hpp"

#include "tests/support/endpoint_access.hpp"

#include <catch2/catch.hpp>

#include <array>
#include <filesystem>
#include <system_error>

#include <fcntl.h>
#include <poll.h>
#include <pty.h>
#include <sys/wait.h>
#include <unistd.h>
#include <utmp.h>

namespace queen::test {

namespace fs = std::filesystem;

// Tests run commands on several threads, and Catch2's assertions are not
// thread-safe.
static void throw_unless(bool succeeded, const char* call) {
  if (!succeeded)
    throw std::system_error{errno, std::generic_category(), call};
}

static std::string queenctl_path() {
  const char* chosen = std::getenv("QUEENCTL");
  return chosen ? chosen : QUEENCTL_BINARY;
}

queenctl_runner::queenctl_runner(std::string server) {
  char name[] = "/tmp/queenctl_XXXXXX";
  REQUIRE(::mkdtemp(name) != nullptr);
  home_ = name;
  auto directory = fs::path{queenctl_path()}.parent_path().string();
  environment = {{"HOME", home_},       {"PATH", directory + ":/usr/bin:/bin"},
                 {"LC_ALL", "C.UTF-8"}, {"TZ", "UTC"},
                 {"TERM", "xterm"},     {"QUEEN_SERVER", std::move(server)}};
}

queenctl_runner::queenctl_runner(uint16_t port)
  : queenctl_runner("http://127.0.0.1:" + std::to_string(port)) {
  const auto access = endpoints().find(port);
  if (!access.authority.empty()) {
    environment["QUEEN_SERVER"] = "https://localhost:" + std::to_string(port);
    environment["SSL_CERT_FILE"] = access.authority;
  }
  if (!access.token.empty())
    environment["QUEEN_TOKEN"] = access.token;
}

queenctl_runner::~queenctl_runner() {
  std::error_code ignored;
  fs::remove_all(home_, ignored);
}

static int wait_for_exit(pid_t child) {
  int status = 0;
  ::waitpid(child, &status, 0);
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

pid_t queenctl_runner::spawn(const std::vector<std::string>& arguments, int in,
                             int out, int err) const {
  std::vector<std::string> variables;
  for (auto& [name, value] : environment)
    variables.push_back(name + "=" + value);
  std::vector<char*> envp;
  for (auto& entry : variables)
    envp.push_back(entry.data());
  envp.push_back(nullptr);
  std::vector<char*> argv;
  for (auto& entry : arguments)
    argv.push_back(const_cast<char*>(entry.c_str())); // execve takes char*
  argv.push_back(nullptr);
  auto child = ::fork();
  throw_unless(child >= 0, "fork");
  if (child != 0)
    return child;
  ::dup2(in, 0);
  ::dup2(out, 1);
  ::dup2(err, 2);
  ::execve(argv[0], argv.data(), envp.data());
  ::_exit(127);
}

run_result
queenctl_runner::operator()(const std::vector<std::string>& arguments,
                            const std::string& input) const {
  std::vector<std::string> command_line{queenctl_path()};
  command_line.insert(command_line.end(), arguments.begin(), arguments.end());
  if (arguments.size() > 1 && arguments[0] == "-c") // from `shell`
    command_line = {"/bin/sh", "-c", arguments[1]};
  std::array<std::array<int, 2>, 3> pipes{};
  for (auto& entry : pipes)
    throw_unless(::pipe2(entry.data(), O_CLOEXEC) == 0, "pipe2");
  auto child = spawn(command_line, pipes[0][0], pipes[1][1], pipes[2][1]);
  for (auto fd : {pipes[0][0], pipes[1][1], pipes[2][1]})
    ::close(fd);
  run_result result;
  size_t written = 0;
  bool open[2] = {true, true};
  int stdin_fd = pipes[0][1];
  ::fcntl(stdin_fd, F_SETFL, O_NONBLOCK);
  // Poll all three pipes, because one full pipe would block the child.
  while (open[0] || open[1]) {
    if (written == input.size() && stdin_fd >= 0) {
      ::close(stdin_fd);
      stdin_fd = -1;
    }
    pollfd wait[3] = {{open[0] ? pipes[1][0] : -1, POLLIN, 0},
                      {open[1] ? pipes[2][0] : -1, POLLIN, 0},
                      {stdin_fd, POLLOUT, 0}};
    ::poll(wait, 3, -1);
    for (size_t i = 0; i < 2; ++i)
      if (wait[i].revents != 0) {
        char buffer[65536];
        auto length = ::read(wait[i].fd, buffer, sizeof buffer);
        open[i] = length > 0;
        if (length > 0)
          (i == 0 ? result.out : result.err)
            .append(buffer, static_cast<size_t>(length));
      }
    if (wait[2].revents != 0) {
      auto sent =
        ::write(stdin_fd, input.data() + written, input.size() - written);
      written = sent < 0 ? input.size() : written + static_cast<size_t>(sent);
    }
  }
  for (auto fd : {pipes[1][0], pipes[2][0], stdin_fd})
    if (fd >= 0)
      ::close(fd);
  result.code = wait_for_exit(child);
  return result;
}

run_result
queenctl_runner::on_terminal(const std::vector<std::string>& arguments,
                             const std::string& prompt,
                             const std::string& keys) const {
  int master = -1;
  int slave = -1;
  winsize size{40, 120, 0, 0};
  REQUIRE(::openpty(&master, &slave, nullptr, nullptr, &size) == 0);
  std::vector<std::string> command_line{queenctl_path()};
  command_line.insert(command_line.end(), arguments.begin(), arguments.end());
  auto child = ::fork();
  REQUIRE(child >= 0);
  if (child == 0) {
    ::close(master);
    ::login_tty(slave); // so that Ctrl-C reaches it
    std::vector<char*> argv;
    for (auto& entry : command_line)
      argv.push_back(entry.data());
    argv.push_back(nullptr);
    ::clearenv();
    for (auto& [name, value] : environment)
      ::setenv(name.c_str(), value.c_str(), 1);
    ::execv(argv[0], argv.data());
    ::_exit(127);
  }
  ::close(slave);
  run_result result;
  bool typed = keys.empty();
  char buffer[4096];
  for (ssize_t length = 0;
       (length = ::read(master, buffer, sizeof buffer)) > 0;) {
    result.out.append(buffer, static_cast<size_t>(length));
    if (!typed && result.out.find(prompt) != std::string::npos) {
      typed = true;
      REQUIRE(::write(master, keys.data(), keys.size()) ==
              static_cast<ssize_t>(keys.size()));
    }
  }
  ::close(master);
  result.code = wait_for_exit(child);
  return result;
}

run_result queenctl_runner::shell(const std::string& commands,
                                  const std::string& shell) const {
  auto script = home_ + "/commands";
  auto file = std::fopen(script.c_str(), "we");
  REQUIRE(file != nullptr);
  std::fwrite(commands.data(), 1, commands.size(), file);
  std::fclose(file);
  return (*this)({"-c", shell + " '" + script + "'"});
}

} // namespace queen::test
