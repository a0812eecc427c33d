#pragma once

#include <chrono>
#include <functional>
#include <thread>

namespace queen::test {

/// True as soon as the condition holds once, and false after `seconds`.
inline bool eventually(const std::function<bool()>& holds, int seconds = 60) {
  const auto end =
    std::chrono::steady_clock::now() + std::chrono::seconds{seconds};
  while (!holds()) {
    if (std::chrono::steady_clock::now() > end)
      return false;
    std::this_thread::sleep_for(std::chrono::milliseconds{5});
  }
  return true;
}

} // namespace queen::test
