#include "net/daemon/periodic_thread.hpp"

#include "actors/runtime/caf_internals/thread_name.hpp"

namespace queen::net {

periodic_thread::periodic_thread(const char* name,
                                 std::chrono::milliseconds interval,
                                 std::function<void()> work)
  : thread_([this, name, interval,
             work = std::move(work)](const std::stop_token& stop) {
      actors::set_thread_name(name);
      while (sleep(stop, interval))
        work();
    }) {}

void periodic_thread::wake() {
  const std::lock_guard lock{mutex_};
  woken_ = true;
  wakeup_.notify_one();
}

bool periodic_thread::sleep(const std::stop_token& stop,
                            std::chrono::milliseconds interval) {
  std::unique_lock lock{mutex_};
  wakeup_.wait_for(lock, stop, interval, [this] { return woken_; });
  woken_ = false;
  return !stop.stop_requested();
}

} // namespace queen::net
