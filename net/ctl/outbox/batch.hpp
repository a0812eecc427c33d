// Outbox rows, the checkpoint that names them, and the transaction that
// publishes both. Plain values and pure functions.

#pragma once

#include "net/sdk/cpp/json_text.hpp"

#include <span>

namespace queen::ctl::outbox {

constexpr std::string_view kv_namespace = "queen-outbox";
/// The checkpoint of this many rows fits the default limit of a KV value.
constexpr size_t batch_rows_max = 1000;
constexpr size_t batch_bytes_max = size_t{4} << 20;

struct outbox_row {
  std::string id, uid, queue, partition;
  std::string payload; // JSON
  std::string headers; // JSON, or "" for none
  std::string transaction_id;
  std::string queue_options = {}; // JSON, or "" for none
  uint64_t created_at_ms = 0;
  int64_t age_ms = 0; // when it was selected
  /// What remains of the row's delay, if it has one.
  std::optional<int64_t> delay_ms = {};
  int64_t due_at_ms = 0; // with a delay
  /// The broker already has the message, so the row is only checkpointed.
  bool is_duplicate = false;
};

/// The key of the timer that a delayed row becomes.
std::string timer_key(const outbox_row& row);

/// Moves the due time from the row's headers, where the SQL function stores it,
/// to `delay_ms`. `now_ms` is the database's time.
void extract_delay(outbox_row& row, int64_t now_ms);

/// The last published batch. A promoted standby can allocate an id again, so a
/// row is identified by its id together with the uid at the same position.
struct checkpoint {
  std::string source; // the id in the table `meta`
  std::vector<std::string> ids = {};
  std::vector<std::string> uids = {};
};

checkpoint checkpoint_of(std::string source, std::span<const outbox_row> rows);
/// Returns nullopt unless `value` is a checkpoint of format 1.
std::optional<checkpoint> parse_checkpoint(client::json_view value);
bool contains_any(const checkpoint& published,
                  std::span<const outbox_row> rows);

/// The key of the claim, which holds the only name that may publish `source`.
/// No name has a colon, so this is never the key of a checkpoint or a status.
std::string claim_key(std::string_view source);
/// Returns the name, or nullopt unless `value` is a claim of format 1.
std::optional<std::string> parse_claim(client::json_view value);

/// 0 means that the key must not exist.
struct expected_versions {
  int64_t checkpoint = 0;
  int64_t claim = 0;
};

/// The number of rows before the first that repeats a transaction id of its
/// partition. Within one transaction, the broker drops such a repetition even
/// if deduplication is off. The prefix also ends at the limit for timers.
/// It includes the repeats of an overdue row, whose timer would fire before the
/// next batch.
size_t publishable_prefix_size(std::span<const outbox_row> rows);

/// The rows that become one timer, which may be the same row.
struct timer_rows {
  const outbox_row* first; // has the due time, message id and contents
  const outbox_row* last;  // the newest of its duplicates
};

/// The timers of a publishable prefix, in the order of their operations.
std::vector<timer_rows> timers_of(std::span<const outbox_row> rows);

/// The queue of the row after that prefix, if the row repeats an id.
std::optional<std::string> repeating_queue(std::span<const outbox_row> rows);

/// Marks the row that became item `index` of the transaction. Returns false if
/// there is no such item.
bool mark_duplicate(std::span<outbox_row> rows, size_t index);

/// Pushes `rows` and stores `next`, if both keys have the expected versions.
/// Claims the source for `name` if it has no claim.
std::string transaction_body(std::span<const outbox_row> rows,
                             std::string_view name, const checkpoint& next,
                             expected_versions expected);

} // namespace queen::ctl::outbox
