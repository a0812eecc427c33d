// Runs `on_dead_letter` for one batch. Each call has a thread of its own,
// because the slot's thread may still be in a handler that has timed out. One
// thread at a time may use it.

#pragma once

#include "net/sdk/cpp/src/batch_link.hpp"
#include "net/sdk/cpp/src/step_context.hpp"

namespace queen::sdk {

/// The ack that settles the message, and what commits with it.
struct compensation {
  ack_options ack;
  effects staged = {};
};

class dead_letter_hook {
public:
  explicit dead_letter_hook(const batch_link& link) : link_(link) {}

  /// Blocks until the hook returns or is aborted. `read` is called only before
  /// this returns, and never concurrently.
  compensation run(const message& input, const std::string& reason,
                   const step_context::row_source& read);
  /// The ack after the hook, or the commit of its effects, has failed.
  ack_options failure_ack(const message& input, const std::string& cause) const;
  bool has_abandoned_call() const { return has_abandoned_call_; }
  /// Waits for calls that have ignored their abort.
  void join() { threads_.clear(); }

private:
  abort_reason due_abort(steady::time_point deadline) const;

  const batch_link& link_;
  std::vector<std::jthread> threads_;
  bool has_abandoned_call_ = false;
};

} // namespace queen::sdk
