// A client is a coroutine: it asks, waits for the answer or for a while, and
// goes on, in the one thread of the world.

#pragma once

#include "actors/domain/replies.hpp"
#include "tests/sim/checkers/history.hpp"

#include <coroutine>
#include <exception>

namespace queen::sim {

struct client {
  struct promise_type {
    client get_return_object() { return {}; }
    std::suspend_never initial_suspend() noexcept { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    [[noreturn]] void unhandled_exception() { std::terminate(); }
  };
};

/// What came back: nothing when the node died or never answered.
struct heard {
  std::optional<domain::reply> reply;
  span when;

  /// The reply, if it is the one that the call was for.
  template <class Reply>
  const Reply* as() const {
    return reply ? std::get_if<Reply>(&*reply) : nullptr;
  }
  /// Of a call that writes.
  fate end() const;
};

} // namespace queen::sim
