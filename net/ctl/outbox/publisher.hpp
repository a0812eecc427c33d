// Moves rows from the outbox table to the broker exactly once.
//
// A batch commits together with a checkpoint that names its rows, and is
// deleted afterwards. Invariant: a checkpoint is replaced only by a relay that
// knows its version and has deleted its rows. Every published row that is still
// in the table is therefore in the checkpoint, however many relays run.
// Each name has its own checkpoint, so every transaction also requires that the
// database's claim still holds this name.

#pragma once

#include "net/ctl/outbox/bypassed_queues.hpp"
#include "net/ctl/outbox/outbox_broker.hpp"
#include "net/ctl/outbox/outbox_tables.hpp"
#include "net/ctl/outbox/relay_log.hpp"

#include <set>
#include <utility>

namespace queen::ctl::outbox {

struct publisher_options {
  size_t batch_rows = 0;
  /// Whether to replace the checkpoint of another database, once.
  bool adopt = false;
};

class publisher {
public:
  publisher(outbox_tables& tables, outbox_broker& broker, output& log,
            publisher_options options)
    : tables_(tables), broker_(broker), log_(log), options_(options),
      row_limit_(options.batch_rows) {}

  /// Checks the database, its claim and the checkpoint, and changes nothing.
  void verify();
  /// Retries one held queue if it is due, and tries one batch. Returns whether
  /// more rows are waiting. After an exception, the next call recovers first.
  bool advance();
  /// Makes `advance` recover first, because another relay may have been active.
  void invalidate() { is_recovered_ = false; }

  const held_queues& held() const { return held_; }
  client::clock::duration select_duration() const { return select_duration_; }
  /// The number of rows published since the previous call.
  size_t take_published_count() { return std::exchange(published_count_, 0); }

private:
  /// Reads the claim. Throws `command_error` if it holds another name.
  void verify_claim();
  void recover();
  void retry_held(const std::string& queue);
  selection select(const queue_filter& filter, size_t limit);
  /// Returns whether all of `rows` were published.
  bool publish(std::vector<outbox_row> rows);
  /// Creates the queues that `rows` define, and commits the batch. Returns the
  /// first response that failed, or that of the commit.
  client::response send_batch(std::span<const outbox_row> rows,
                              const checkpoint& next);
  /// Throws until a proxy has refused the row so often that an outage does not
  /// explain it.
  void require_recurrence(const outbox_row& row,
                          const client::response& refusal);
  void warn_of_dropped_rows(std::span<const outbox_row> rows,
                            const std::set<int64_t>& duplicate_timers);
  void warn_of_late_rows(std::span<const outbox_row> rows);
  void commit_without_rows(checkpoint next);
  [[noreturn]] void throw_fenced();
  /// Returns whether `rows` is a single row that causes the broker's refusal.
  /// For several rows, it halves the next batch instead.
  bool isolate_fault(std::span<const outbox_row> rows);
  void hold(const std::string& queue, const std::string& reason);

  outbox_tables& tables_;
  outbox_broker& broker_;
  relay_log log_;
  publisher_options options_;
  std::string source_;
  stored_checkpoint checkpoint_;
  int64_t claim_version_ = 0;
  bool is_recovered_ = false;
  size_t row_limit_;
  std::string refused_uid_; // the row that a proxy refused last
  unsigned refusal_count_ = 0;
  bool has_warned_of_definition_ = false;
  warning_budget duplicate_warnings_, late_row_warnings_;
  held_queues held_;
  bypassed_queues bypassed_;
  client::clock::duration select_duration_{};
  size_t published_count_ = 0;
};

} // namespace queen::ctl::outbox
