#include "net/daemon/failure_policy.hpp"

#include "actors/node/recovery/self_repair.hpp"

#include <spdlog/spdlog.h>

#include <csignal>
#include <cstring>
#include <filesystem>
#include <mutex>

#include <linux/close_range.h>
#include <unistd.h>

namespace queen::net {

namespace {

// The first thread that fails decides; others block until the process is gone.
std::recursive_mutex failing;

/// Keeps the process id, so a supervisor sees no exit.
void restart_process() {
  // By its path where possible, since the process is named after that.
  std::error_code failed;
  auto program =
    std::filesystem::read_symlink("/proc/self/exe", failed).string();
  if (failed || ::access(program.c_str(), X_OK) != 0)
    program = "/proc/self/exe";
  // Asio's sockets would stay open, and their ports taken.
  if (::close_range(3, ~0U, CLOSE_RANGE_CLOEXEC) != 0)
    return;
  sigset_t none;
  sigemptyset(&none);
  pthread_sigmask(SIG_SETMASK, &none, nullptr);
  char* arguments[] = {program.data(), nullptr};
  ::execv(program.c_str(), arguments);
}

} // namespace

void stop_process(const error& reason) {
  failing.lock();
  spdlog::error("{}: {}", to_string(reason.code), reason.detail);
  std::_Exit(1);
}

void on_storage_failure(const error& reason, actors::self_repair& repair) {
  failing.lock();
  if (auto requested = repair.request(reason); !requested)
    stop_process(requested.reason());
  spdlog::error("{}: {}", to_string(reason.code), reason.detail);
  spdlog::warn(
    "restarting to find out whether the corrupt data can be replaced");
  restart_process();
  stop_process({errc::io_failed, std::string{"cannot restart: "} +
                                   std::strerror(errno) +
                                   ". The repair continues at the next start"});
}

} // namespace queen::net
