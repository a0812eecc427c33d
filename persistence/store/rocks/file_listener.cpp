#include "persistence/store/rocks/file_listener.hpp"

#include <utility>

namespace queen::persistence {

void file_listener::start(std::function<void()> handler) {
  {
    const std::lock_guard lock{mutex_};
    handler_ = std::move(handler);
    listening_ = true;
  }
  files_changed();
}

void file_listener::stop() {
  std::future<void> last; // destroyed, and so awaited, after the unlock
  const std::lock_guard lock{mutex_};
  listening_ = false;
  last = std::move(work_);
}

void file_listener::files_changed() {
  const std::lock_guard lock{mutex_};
  changed_ = true;
  if (!listening_ || std::exchange(working_, true))
    return;
  work_ = std::async(std::launch::async, [this] {
    while (take_change())
      handler_();
  });
}

bool file_listener::take_change() {
  const std::lock_guard lock{mutex_};
  working_ = listening_ && std::exchange(changed_, false);
  return working_;
}

} // namespace queen::persistence
