#include "net/gateway/read_executor.hpp"

#include "actors/runtime/caf_internals/thread_name.hpp"
#include "persistence/store/read_cancellation.hpp"

#include <spdlog/spdlog.h>

namespace queen::net {

read_executor::read_executor(size_t threads, size_t queued_max)
  : queued_max_(queued_max) {
  for (size_t i = 0; i < threads; ++i)
    threads_.emplace_back([this] { serve(); });
}

void read_executor::submit(task work) {
  std::unique_lock lock{mutex_};
  if (stopped_)
    return;
  if (queue_.size() >= queued_max_)
    std::erase_if(queue_, [](const task& queued) {
      return queued.cancelled && *queued.cancelled;
    });
  if (queue_.size() >= queued_max_ && work.cancelled) {
    lock.unlock();
    if (work.failed)
      work.failed({errc::overloaded, "too many read-only queries are queued"});
    return;
  }
  queue_.push_back(std::move(work));
  lock.unlock();
  wake_.notify_one();
}

void read_executor::stop() {
  std::deque<task> dropped;
  {
    const std::lock_guard lock{mutex_};
    stopped_ = true;
    dropped.swap(queue_);
  }
  wake_.notify_all();
  for (auto& thread : threads_)
    if (thread.joinable())
      thread.join();
}

void read_executor::serve() {
  actors::set_thread_name("reads");
  for (;;) {
    std::unique_lock lock{mutex_};
    wake_.wait(lock, [this] { return stopped_ || !queue_.empty(); });
    if (stopped_)
      return;
    const task work = std::move(queue_.front());
    queue_.pop_front();
    lock.unlock();
    execute(work);
  }
}

void read_executor::execute(const task& work) const {
  const persistence::read_cancellation scope{
    [&] { return stopped_ || (work.cancelled && *work.cancelled); }};
  try {
    persistence::read_cancellation::check();
    work.run();
  } catch (const persistence::read_cancelled&) {
    return; // the result is no longer needed
  } catch (const std::exception& failure) {
    spdlog::error("a read-only query failed: {}", failure.what());
    if (work.failed)
      work.failed({errc::internal, failure.what()});
  }
}

} // namespace queen::net
