// Runs tasks one at a time, and switches between them as a seed decides. They
// are threads rather than fibers, because cancellation is thread-local.

#pragma once

#include "config/ensure.hpp"
#include "persistence/store/buffer/schedulable_mutex.hpp"

#include <condition_variable>
#include <deque>
#include <functional>
#include <random>
#include <thread>

namespace queen::test {

class seeded_threads final : public persistence::thread_scheduler {
public:
  explicit seeded_threads(uint64_t seed) : random_(seed) {}

  size_t below(size_t bound) { return random_() % bound; }

  void run(const std::vector<std::function<void()>>& tasks) {
    std::vector<std::jthread> threads;
    const std::lock_guard starting{mutex_};
    for (const auto& task : tasks) {
      auto& state = states_.emplace_back();
      // Some tasks are interrupted all the time, and others run far ahead.
      state.switches_one_in = size_t{2} << below(6);
      live_.push_back(&state);
      threads.emplace_back([this, &state, &task] {
        std::unique_lock lock{mutex_};
        state.wakeup.wait(lock, [&] { return current_ == &state; });
        lock.unlock();
        task();
        lock.lock();
        std::erase(live_, &state);
        pick_next();
      });
    }
    pick_next();
  }

  void yield(bool blocked) override {
    std::unique_lock lock{mutex_};
    blocked_turns_ = blocked ? blocked_turns_ + 1 : 0;
    ENSURE(blocked_turns_ < deadlock_turns);
    auto* self = current_;
    if (!self || (!blocked && below(self->switches_one_in) != 0))
      return;
    pick_next();
    self->wakeup.wait(lock, [&] { return current_ == self; });
  }

private:
  static constexpr size_t deadlock_turns = 10000;
  struct task_state {
    std::condition_variable wakeup;
    size_t switches_one_in = 1;
  };

  void pick_next() {
    current_ = live_.empty() ? nullptr : live_[below(live_.size())];
    if (current_)
      current_->wakeup.notify_one();
  }

  std::mt19937_64 random_;
  std::mutex mutex_;
  std::deque<task_state> states_;
  std::vector<task_state*> live_;
  task_state* current_ = nullptr; // null outside `run`
  size_t blocked_turns_ = 0;
};

} // namespace queen::test
