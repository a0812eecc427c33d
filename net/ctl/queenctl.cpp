// The main function of queenctl: signal handling and process state.

#include "config/stop_signal.hpp"
#include "net/ctl/run.hpp"

#include <csignal>

#include <sys/ioctl.h>
#include <unistd.h>

namespace {

queen::stop_signal stop;

void on_interrupt(int signal) {
  queen::ctl::command_context::last_signal = signal;
  queen::ctl::command_context::interrupted = true;
  stop.record(signal);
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
  std::signal(SIGPIPE, SIG_IGN); // a closed pipe fails with EPIPE instead
  struct sigaction action {};
  action.sa_handler = &on_interrupt; // no SA_RESTART, so blocking reads return
  for (auto signal : {SIGINT, SIGTERM, SIGHUP})
    ::sigaction(signal, &action, nullptr);
  queen::ctl::command_context::environment variables;
  for (char** entry = environ; *entry; ++entry) {
    std::string_view text{*entry};
    if (auto equals = text.find('='); equals != text.npos)
      variables.emplace(text.substr(0, equals), text.substr(equals + 1));
  }
  queen::ctl::output::terminal_info terminal;
  terminal.terminal = ::isatty(STDOUT_FILENO) != 0;
  terminal.error_terminal = ::isatty(STDERR_FILENO) != 0;
  terminal.columns = terminal_columns();
  terminal.color_enabled = variables.count("NO_COLOR") == 0;
  return queen::ctl::run({argv + 1, argv + argc}, variables, terminal);
}
