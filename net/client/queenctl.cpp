// The terminal tool's main: what the process was given, and Ctrl-C.

#include "net/client/ctl/run.hpp"

#include <csignal>

#include <sys/ioctl.h>
#include <unistd.h>

namespace {

/// The first one lets long work end in order; the second one ends the process.
void interrupt(int signal) {
  queen::ctl::job::last_signal = signal;
  queen::ctl::job::interrupted = true;
  std::signal(signal, SIG_DFL);
}

size_t terminal_columns() {
  winsize size{};
  return ::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 ||
             ::ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0
           ? size.ws_col
           : 0;
}

} // namespace

int main(int argc, char** argv) {
  std::signal(SIGPIPE, SIG_IGN); // who reads no more makes a write fail
  struct sigaction how {};
  how.sa_handler = &interrupt; // without SA_RESTART: it ends a wait for input
  for (auto signal : {SIGINT, SIGTERM, SIGHUP})
    ::sigaction(signal, &how, nullptr);
  queen::ctl::job::environment variables;
  for (char** each = environ; *each; ++each) {
    std::string_view text{*each};
    if (auto equals = text.find('='); equals != text.npos)
      variables.emplace(text.substr(0, equals), text.substr(equals + 1));
  }
  queen::ctl::output::surroundings where;
  where.terminal = ::isatty(STDOUT_FILENO) != 0;
  where.error_terminal = ::isatty(STDERR_FILENO) != 0;
  where.columns = terminal_columns();
  where.colour_wanted = variables.count("NO_COLOR") == 0;
  return queen::ctl::run({argv + 1, argv + argc}, variables, where);
}
