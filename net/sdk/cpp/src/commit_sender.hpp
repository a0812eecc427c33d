// Delivers the commits of one batch to the broker: as steps, in one request
// with those of the worker's other slots, or else as transactions. Once an
// attempt's outcome is unknown, a commit keeps its bytes and its key. One
// thread at a time may use it.

#pragma once

#include "net/sdk/cpp/src/batch_link.hpp"
#include "net/sdk/cpp/src/batch_source.hpp"

namespace queen::sdk {

/// Receives the batch that was leased together with a commit.
using next_batch_handler = std::function<void(leased_batch)>;

struct commit_plan {
  /// The message of its first ack.
  const message& first;
  /// Whether the slot is free for another batch if it succeeds.
  bool frees_slot = false;
  /// Called when the commit begins to wait for room in a full queue. Empty: it
  /// does not wait.
  std::function<void()> on_wait_for_room = {};
};

class commit_sender {
public:
  /// Without `on_next`, every commit is a transaction.
  commit_sender(const batch_link& link, next_batch_handler on_next)
    : link_(link), on_next_(std::move(on_next)) {}

  /// The response has the form of a transaction's, whichever route carried it.
  http::response send(const transaction& operations, const commit_plan& plan);

private:
  retry_condition retry_condition_of(const commit_plan& plan) const;
  http::response send_step(const transaction& operations, bool frees_slot,
                           const retry_condition& should_retry);
  http::response send_transaction(const transaction& operations,
                                  const retry_condition& should_retry);

  const batch_link& link_;
  next_batch_handler on_next_;
  bool has_asked_for_next_ = false;
};

} // namespace queen::sdk
