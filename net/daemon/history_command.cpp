#include "net/daemon/history_command.hpp"

#include "net/daemon/scratch_directory.hpp"

#include <atomic>
#include <csignal>
#include <cstdio>
#include <cstring>

#include <poll.h>
#include <unistd.h>

namespace queen::net {

namespace {

std::atomic<bool> history_interrupted{false};

/// Lets the first signal remove the scratch directory. A second one kills.
void catch_history_signals() {
  struct sigaction action {};
  action.sa_handler = [](int) { history_interrupted = true; };
  action.sa_flags = static_cast<int>(SA_RESETHAND);
  for (const int number : {SIGINT, SIGTERM, SIGHUP})
    if (std::signal(number, SIG_IGN) != SIG_IGN) // as under nohup
      ::sigaction(number, &action, nullptr);
}

// A history with few matches may not write again for a long time.
result<void> check_history_interrupt() {
  pollfd output{STDOUT_FILENO, 0, 0};
  if (history_interrupted || ::poll(&output, 1, 0) > 0)
    return error{errc::shutting_down, "the history was interrupted"};
  return {};
}

result<void> check_history_output(bool is_written) {
  if (is_written && !history_interrupted)
    return {};
  const std::string reason = std::strerror(errno);
  TRY(check_history_interrupt());
  return error{errc::io_failed, "cannot write to standard output: " + reason};
}

} // namespace

result<void> print_history(actors::restore_wiring wiring,
                           const persistence::archive_catalog& catalog,
                           const actors::history_query& query,
                           const std::string& temporary_directory) {
  catch_history_signals();
  TRY(check_history_interrupt());
  const auto scratch = TRY(scratch_directory::create(temporary_directory));
  wiring.check_interrupt = [] {
    const auto flushed = check_history_output(std::fflush(stdout) == 0);
    return flushed ? check_history_interrupt() : flushed;
  };
  TRY(actors::export_history(
    {wiring, catalog, scratch->path()}, query, [](const std::string& line) {
      return check_history_output(
        std::fwrite(line.data(), line.size(), 1, stdout) == 1);
    }));
  return check_history_output(std::fflush(stdout) == 0);
}

} // namespace queen::net
