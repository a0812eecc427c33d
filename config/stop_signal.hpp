// The first stop signal asks for a clean stop, and a later one ends the
// process. Launchers forward a Ctrl-C that the terminal has already delivered,
// so signals within a second count once. Any thread and signal handlers may use
// this.

#pragma once

#include <atomic>
#include <csignal>
#include <cstdint>
#include <ctime>

namespace queen {

class stop_signal {
public:
  /// To be called by the handler of signal `number`.
  void record(int number) {
    timespec now{};
    ::clock_gettime(CLOCK_MONOTONIC, &now);
    const int64_t now_ms = (now.tv_sec * 1000) + (now.tv_nsec / 1'000'000);
    int64_t first_ms = never;
    if (first_ms_.compare_exchange_strong(first_ms, now_ms) ||
        now_ms - first_ms < echo_ms)
      return;
    std::signal(number, SIG_DFL);
    std::raise(number);
  }

  bool received() const { return first_ms_ != never; }
  void reset() { first_ms_ = never; }

private:
  static constexpr int64_t never = -1;
  static constexpr int64_t echo_ms = 1000;

  std::atomic<int64_t> first_ms_{never};
};

} // namespace queen
