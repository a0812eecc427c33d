// A message whose lease has expired may be one that crashes the process, and a
// crash counts against every message that the process has leased. This gate
// admits one such suspect at a time, and pauses pops while it starts. There is
// one for the whole process. Thread-safe.

#pragma once

#include "net/sdk/cpp/src/channel.hpp"

namespace queen::sdk {

class suspect_gate {
public:
  /// Tries to take the gate. An object that fails stands for the hand-back of
  /// its message, which the holder waits for.
  suspect_gate() : is_held_(!is_taken_.exchange(true)) {
    if (is_held_)
      pops_resume_at_ = steady::now() + 2 * exclusive_start;
    else
      ++hand_backs_;
  }
  ~suspect_gate() {
    if (!is_held_) {
      --hand_backs_;
      return;
    }
    pops_resume_at_ = steady::time_point{};
    is_taken_ = false;
  }
  suspect_gate(const suspect_gate&) = delete;
  suspect_gate& operator=(const suspect_gate&) = delete;

  bool is_held() const { return is_held_; }

  /// Called by the holder before its handler: waits until the suspects that
  /// earlier pops have leased are back with the broker.
  void await_isolation(const std::function<bool()>& gives_up) const {
    sleep_unless(pop_settle_time, gives_up);
    sleep_unless(exclusive_start,
                 [&] { return hand_backs_ == 0 || gives_up(); });
    pops_resume_at_ = steady::now() + exclusive_start;
  }

  static bool pauses_pops() { return steady::now() < pops_resume_at_.load(); }

private:
  static constexpr milliseconds pop_settle_time{100};
  static constexpr milliseconds exclusive_start{1000};

  static inline std::atomic<bool> is_taken_{false};
  static inline std::atomic<int> hand_backs_{0};
  static inline std::atomic<steady::time_point> pops_resume_at_{};

  const bool is_held_;
};

} // namespace queen::sdk
