// Turns SIGTERM and SIGINT into a flag while any worker runs, and restores the
// process's own handlers after the last one.

#pragma once

#include "config/stop_signal.hpp"

#include <array>
#include <csignal>
#include <mutex>

namespace queen::sdk {

class signal_watch {
public:
  signal_watch() {
    std::lock_guard lock{mutex_};
    if (watchers_++ > 0)
      return;
    stop_.reset();
    struct sigaction action {};
    action.sa_handler = &on_signal;
    action.sa_flags = SA_RESTART;
    for (size_t i = 0; i < signals.size(); ++i)
      ::sigaction(signals[i], &action, &previous_[i]);
  }
  ~signal_watch() {
    std::lock_guard lock{mutex_};
    if (--watchers_ == 0)
      for (size_t i = 0; i < signals.size(); ++i)
        ::sigaction(signals[i], &previous_[i], nullptr);
  }
  signal_watch(const signal_watch&) = delete;
  signal_watch& operator=(const signal_watch&) = delete;

  bool received() const { return stop_.received(); }

private:
  static constexpr std::array signals{SIGTERM, SIGINT};

  static void on_signal(int number) { stop_.record(number); }

  static inline std::mutex mutex_;
  static inline int watchers_ = 0;
  static inline stop_signal stop_;
  static inline std::array<struct sigaction, 2> previous_{};
};

} // namespace queen::sdk
