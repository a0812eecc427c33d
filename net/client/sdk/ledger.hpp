// The record of one leased batch: which steps are committed, which have
// finished and wait, and which rows they saw. It sends the commits. One thread
// at a time may use it, so a partition has at most one commit in flight.

#pragma once

#include "net/client/sdk/batch_source.hpp"

#include <deque>

namespace queen::sdk {

/// The ack after a handler error: `failed`, with the worker's backoff unless
/// the queue's applies.
ack_options failure_ack(worker_context& worker, const message& input,
                        std::string reason);

/// Receives the batch that was leased together with a commit.
using next_batch_handler = std::function<void(leased_batch)>;

class ledger {
public:
  ledger(worker_context& worker, channel& link,
         const std::vector<message>& messages, row_cache rows,
         const std::atomic<bool>& lease_lost, next_batch_handler on_next)
    : worker_(worker), link_(link), messages_(messages),
      lease_lost_(lease_lost), on_next_(std::move(on_next)),
      rows_(std::move(rows)) {}

  /// Whether nothing more can be committed under this lease.
  bool is_closed() const { return closed_; }
  /// The message whose handler runs next. A conflict moves it back.
  size_t next_index() const { return committed_ + finished_.size(); }
  /// Changes whenever a conflict discards finished steps.
  size_t generation() const { return generation_; }
  /// When the finished steps must be committed at the latest.
  steady::time_point flush_deadline() const;

  /// The row as the finished steps leave it. Throws `error` if it cannot be
  /// loaded; the batch is closed if that is not the handler's fault.
  row_value read(const row_id& row);
  /// Adds the step of message `next_index()`, and commits if that is due.
  void finish(effects staged);
  /// Commits the finished steps. With `last_ack`, the same transaction settles
  /// the message after them, which ends the lease.
  void flush(const std::optional<ack_options>& last_ack = {});
  /// Gives up the uncommitted steps without an ack.
  void abandon(const std::string& reason);

private:
  /// Commits the first `count` finished steps, which `staged` combines. Returns
  /// the rejection if the transaction may succeed in parts.
  std::optional<error> commit(const effects& staged, size_t count,
                              const std::optional<ack_options>& last_ack);
  http::response send(http::request request,
                      const worker_context::retry_condition& should_retry);
  /// The response has the form of a transaction's, whichever route carried it.
  http::response send_commit(const std::string& body, bool completes_batch,
                             bool waits_for_room);
  /// Ends the lease of a batch that has not been started.
  void hand_back(const leased_batch& batch);
  void record_commit(json_view response,
                     const std::vector<kv_purpose>& purposes, size_t count,
                     const std::optional<ack_options>& last_ack);
  void resolve_conflict();
  void discard_finished();
  /// Settles the first uncommitted message without any effects.
  void settle_first(const ack_options& ack);
  bool reads_are_current(const effects& staged);

  worker_context& worker_;
  channel& link_;
  const std::vector<message>& messages_;
  const std::atomic<bool>& lease_lost_;
  next_batch_handler on_next_; // empty once it has been offered

  row_cache rows_;
  std::deque<effects> finished_;
  effects combined_; // of `finished_`
  steady::time_point oldest_finished_at_;
  size_t committed_ = 0;
  size_t singly_until_ = 0; // earlier messages commit one by one
  size_t generation_ = 0;
  int conflicts_ = 0; // in a row
  bool closed_ = false;
};

} // namespace queen::sdk
