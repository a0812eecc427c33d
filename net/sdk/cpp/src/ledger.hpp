// The record of one leased batch: which steps are committed, which have
// finished and wait, and which rows they saw. It decides what to commit. One
// thread at a time may use it, so a partition has at most one commit in flight.

#pragma once

#include "net/sdk/cpp/src/commit_sender.hpp"
#include "net/sdk/cpp/src/dead_letter_hook.hpp"
#include "net/sdk/cpp/src/exclusive_access.hpp"
#include "net/sdk/cpp/src/read_ahead.hpp"
#include "net/sdk/cpp/src/row_reader.hpp"

#include <deque>

namespace queen::sdk {

class ledger {
public:
  ledger(const batch_link& link, const std::vector<message>& messages,
         row_cache rows, read_ahead markers, next_batch_handler on_next)
    : worker_(link.worker), link_(link), messages_(messages),
      sender_(link, std::move(on_next)), access_(link), hook_(link),
      rows_(std::move(rows)), read_ahead_(std::move(markers)) {}

  /// Whether nothing more can be committed under this lease.
  bool is_closed() const { return closed_; }
  /// The message whose handler runs next. A conflict moves it back.
  size_t next_index() const { return committed_ + finished_.size(); }
  /// Changes whenever a conflict discards finished steps.
  size_t generation() const { return generation_; }
  /// When the finished steps must be committed at the latest.
  steady::time_point flush_deadline() const;

  /// Called before each handler: waits for the rows that the step contends for.
  /// Returns false after a stop or the loss of the lease.
  bool prepare_step();
  void end_handler(steady::duration length) {
    is_in_handler_ = false;
    access_.record_run(length);
  }
  /// The row as the finished steps leave it. Throws `error` if it cannot be
  /// loaded; the batch is closed if that is not the handler's fault.
  row_value read(const row_id& row);
  /// Whether a read of the latest handler has met an outage, so that a timeout
  /// is not the message's fault.
  bool read_met_outage() const { return reads_.met_outage; }
  /// Adds the step of message `next_index()`, and commits if that is due.
  void finish(effects staged);
  /// Settles message `next_index()` with `ack`, after `on_dead_letter` if that
  /// makes it a dead letter.
  void fail(const ack_options& ack);
  /// Commits the finished steps. With `last_ack`, the same transaction settles
  /// the message after them, which ends the lease.
  void flush(const std::optional<ack_options>& last_ack = {});
  /// Gives up the uncommitted steps.
  void abandon(const std::string& reason);
  /// Waits for calls of `on_dead_letter` that have ignored their abort.
  void join_hooks() { hook_.join(); }

private:
  stored_row load(const row_id& row);
  void forget_rows();
  /// Commits the first `count` finished steps, which `staged` combines. Returns
  /// the rejection if the transaction may succeed in parts.
  std::optional<error> commit(const effects& staged, size_t count,
                              const std::optional<ack_options>& last_ack);
  /// Handles a rejection that leaves nothing to split, and returns any other.
  std::optional<error> handle_rejection(const http::response& response,
                                        const kv_purpose* lost_condition,
                                        bool has_effects);
  void record_commit(json_view response,
                     const std::vector<kv_purpose>& purposes, size_t count,
                     const std::optional<ack_options>& last_ack);
  void resolve_conflict(const row_id& row, bool is_claimed);
  void discard_finished();
  /// Settles the first uncommitted message without any effects.
  void settle_first(const ack_options& ack);
  bool reads_are_current(const effects& staged);

  worker_context& worker_;
  const batch_link& link_;
  const std::vector<message>& messages_;
  commit_sender sender_;
  exclusive_access access_;
  dead_letter_hook hook_;

  row_cache rows_;
  read_ahead read_ahead_;
  std::deque<effects> finished_;
  effects combined_; // of `finished_`
  steady::time_point oldest_finished_at_;
  read_budget reads_; // of the latest handler or hook
  size_t committed_ = 0;
  size_t singly_until_ = 0; // earlier messages commit one by one
  size_t generation_ = 0;
  bool is_in_handler_ = false;
  bool closed_ = false;
};

} // namespace queen::sdk
