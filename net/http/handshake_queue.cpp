#include "net/http/handshake_queue.hpp"

#include <boost/asio/post.hpp>

#include <algorithm>
#include <utility>

namespace queen::net {

namespace {

constexpr std::chrono::steady_clock::duration handshake_slice_max =
  std::chrono::milliseconds{5};

} // namespace

void handshake_queue::start(step first) {
  starting_.push_back(std::move(first));
  schedule();
}

void handshake_queue::resume(step next) {
  resuming_.push_back(std::move(next));
  schedule();
}

void handshake_queue::schedule() {
  if (!std::exchange(scheduled_, true))
    boost::asio::post(
      io_, [this, now = std::chrono::steady_clock::now()] { run_slice(now); });
}

// A slice lasts as long as the thread's other work did since the last one, so
// that a busy node still admits new clients.
void handshake_queue::run_slice(
  std::chrono::steady_clock::time_point scheduled_at) {
  const auto now = std::chrono::steady_clock::now();
  const auto deadline = now + std::min(now - scheduled_at, handshake_slice_max);
  run_round();
  while (!empty() && std::chrono::steady_clock::now() < deadline)
    run_round();
  scheduled_ = false;
  if (!empty())
    schedule();
}

void handshake_queue::run_round() {
  const auto run_one = [](std::deque<step>& steps, bool newest) {
    if (steps.empty())
      return;
    const auto position = newest ? steps.end() - 1 : steps.begin();
    const auto next = std::move(*position);
    steps.erase(position);
    next();
  };
  run_one(resuming_, false);
  takes_newest_ = !takes_newest_;
  run_one(starting_, takes_newest_);
}

} // namespace queen::net
