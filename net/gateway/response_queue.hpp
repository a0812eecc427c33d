// Carries replies from the threads that run actors to one io thread, which
// turns them into responses a few at a time. `push`, `close` and `closed` are
// thread safe; `send` belongs to the io thread.

#pragma once

#include "actors/domain/replies.hpp"
#include "config/memory_budget.hpp"

#include <functional>
#include <mutex>
#include <vector>

namespace queen::net {

class response_queue {
public:
  struct item {
    uint64_t request = 0;
    domain::reply reply;
    memory_budget::allocation memory = {}; // reserved for the response
  };

  /// `wake` must arrange a later call of `send`. It runs under the queue's
  /// lock, and never after `close`.
  explicit response_queue(std::function<void()> wake)
    : wake_(std::move(wake)) {}

  /// Drops the item if the queue is closed.
  void push(item&& reply);
  /// Passes at most `max_count` of the oldest items to `respond`, and wakes the
  /// io thread again if more are waiting.
  void send(size_t max_count, const std::function<void(item&&)>& respond);
  void close();
  bool closed() const;

private:
  std::function<void()> wake_;
  // Items taken from `queued_`, and how many of them have been sent.
  std::vector<item> sending_;
  size_t sent_ = 0;

  mutable std::mutex mutex_;
  std::vector<item> queued_;
  bool closed_ = false;
};

} // namespace queen::net
