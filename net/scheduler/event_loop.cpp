#include "net/scheduler/event_loop.hpp"

#include "actors/runtime/caf_internals/thread_name.hpp"
#include "config/ensure.hpp"

#include <boost/asio/post.hpp>

#include <condition_variable>
#include <thread>
#include <utility>

namespace queen::net {

namespace {

// The standby takes over when two checks in a row find the same work running.
constexpr std::chrono::milliseconds stall_check_interval{50};

} // namespace

void event_loop::run() {
  const std::jthread standby{
    [this](const std::stop_token& stop) { stand_by(stop); }};
  std::unique_lock running{running_};
  // The work runs between handlers, because Asio hides what a handler has
  // posted from other threads until that handler returns.
  while (io_.run_one() != 0)
    while (work_)
      run_work(running);
}

void event_loop::run_blocking(std::function<void()> work,
                              std::function<void()> on_done) {
  ENSURE(may_block() && work && on_done);
  work_ = std::move(work);
  on_done_ = std::move(on_done);
}

void event_loop::run_work(std::unique_lock<std::mutex>& running) {
  const auto work = std::exchange(work_, nullptr);
  current_work_ = ++work_count_;
  running.unlock();
  work();
  current_work_ = 0;
  if (!running.try_lock()) {
    boost::asio::post(io_, [] {}); // the standby may be waiting for an event
    running.lock();
  }
  std::exchange(on_done_, nullptr)();
}

void event_loop::stand_by(const std::stop_token& stop) {
  actors::set_thread_name("http.standby");
  std::mutex sleeping;
  std::unique_lock lock{sleeping};
  std::condition_variable_any wakeup;
  uint64_t previous = 0;
  while (!wakeup.wait_for(lock, stop, stall_check_interval,
                          [&] { return stop.stop_requested(); })) {
    const auto work = current_work_.load();
    if (std::exchange(previous, work) != work || work == 0)
      continue;
    const std::unique_lock running{running_, std::try_to_lock};
    while (running && current_work_ == work && io_.run_one() != 0)
      ENSURE(!work_);
  }
}

} // namespace queen::net
