#include "net/gateway/response_queue.hpp"

#include "config/ensure.hpp"

#include <algorithm>
#include <span>

namespace queen::net {

namespace {

// Capacity beyond this came from a burst and is released.
constexpr size_t retained_queue_capacity = 256;

} // namespace

void response_queue::push(item&& reply) {
  const std::lock_guard lock{mutex_};
  if (closed_)
    return;
  // One wake-up serves all replies that arrive before the io thread runs.
  if (queued_.empty())
    wake_();
  queued_.push_back(std::move(reply));
}

void response_queue::send(size_t max_count,
                          const std::function<void(item&&)>& respond) {
  if (sending_.empty()) {
    const std::lock_guard lock{mutex_};
    sending_.swap(queued_);
  }
  auto chunk = std::span{sending_}.subspan(sent_);
  chunk = chunk.first(std::min(max_count, chunk.size()));
  // Pops go first: a consumer's work starts with its response, while other
  // clients' work ends with it.
  for (const bool pops : {true, false})
    for (auto& queued : chunk)
      if (std::holds_alternative<domain::pop_reply>(queued.reply) == pops)
        respond(std::move(queued));
  sent_ += chunk.size();
  ENSURE(sent_ <= sending_.size()); // `respond` did not call `send`
  if (sent_ == sending_.size()) {
    sending_.clear();
    if (sending_.capacity() > retained_queue_capacity)
      sending_.shrink_to_fit();
    sent_ = 0;
  }
  const std::lock_guard lock{mutex_};
  if (!closed_ && !chunk.empty() && !(sending_.empty() && queued_.empty()))
    wake_();
}

void response_queue::close() {
  const std::lock_guard lock{mutex_};
  closed_ = true;
}

bool response_queue::closed() const {
  const std::lock_guard lock{mutex_};
  return closed_;
}

} // namespace queen::net
