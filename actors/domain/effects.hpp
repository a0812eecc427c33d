// The contents of a Raft entry: effects, not requests. The leader has made
// every decision, so applying an entry cannot fail and produces the same state
// on every node. The only clock that apply uses is the entry's stamp.

#pragma once

#include "actors/domain/commands.hpp"
#include "persistence/format_level.hpp"

#include <algorithm>

namespace queen::domain {

/// How the last finished message of a job's partition ended for one group.
struct job_end {
  job_status status = job_status::completed;
  time_us at = 0;
  uint32_t attempts = 0, retries = 0;
  std::string error;

  bool operator==(const job_end&) const = default;
};

/// The cursor of a group on a partition, with its lease: one row, written
/// whole. [batch_start, batch_end) is out with a consumer while lease_id is
/// not nil; it is live while the leader's clock is before expires_at.
struct cursor_record {
  offset_t cursor = 0; // everything below is done
  uuid lease_id;       // nil: no lease
  offset_t batch_start = 0, batch_end = 0;
  time_us expires_at = 0;
  offset_t seen_below = 0;   // offsets below have been delivered at least once
  uint32_t redeliveries = 0; // deliveries of the message at the cursor so far
  uint32_t retries = 0;      // `failed` acks since the last completed batch
  // The lease that the last ack released: its repeat is a no-op for ever.
  uuid released_lease;
  offset_t released_start = 0, released_end = 0;
  uint64_t released_hash = 0; // id_hash of the last message it acked
  // A retry delay holds redeliveries back until then. `held_since` is the start
  // of a delay that is the queue's retryDelay, or of a job's running retry.
  time_us held_until = 0, held_since = 0;
  /// Leases of the message at the cursor that expired without an ack.
  uint32_t expired = 0;
  std::string worker;     // the lease holder's name for itself; empty: unknown
  std::string last_error; // of the last ack that caused a redelivery
  /// Messages below this offset were in a batch that expired without an ack,
  /// so they are delivered one at a time; 0: there are none.
  offset_t suspect_end = 0;
  /// After a seek in this partition, messages of earlier entries are filtered
  /// as if the entry of this index had pushed them.
  uint64_t filter_floor = 0;
  uint32_t jitter_draw = 0; // of the retry delay: see retry_delay_us
  std::optional<job_end> end = std::nullopt; // only in unordered queues
  /// Names a period in which the cursor has only advanced. A named worker's
  /// lease starts one, and a seek ends it; 0: none has started.
  uint64_t epoch = 0;
  /// When the lease was last extended; none: never, or below format level 10.
  std::optional<time_us> renewed_at = std::nullopt;
  /// The lease was granted with `feature::exact_effects`. The holder of an
  /// older one may rely on cumulative acks.
  bool exact_acks = false;

  bool operator==(const cursor_record&) const = default;
};

inline bool has_live_lease(const cursor_record& row, time_us now) {
  return !row.lease_id.nil() && now < row.expires_at;
}

/// When the retry delay ends, or 0. Options that shorten the queue's delays
/// also shorten a running one.
inline time_us held_until(const cursor_record& row,
                          const queue_options& options) {
  if (row.held_since == 0)
    return row.held_until;
  return std::min(row.held_until,
                  row.held_since +
                    retry_delay_us(options, row.retries, row.jitter_draw));
}

/// When the backoff ends that follows the expiry of the row's lease. 0 if that
/// expiry does not count towards a delivery limit, or reaches it. A lease from
/// before format level 11 has no backoff.
inline time_us expiry_backoff_end(const cursor_record& row,
                                  const queue_options& options) {
  const auto expiries = row.expired + 1;
  if (row.lease_id.nil() || !row.exact_acks || row.cursor != row.batch_start ||
      expiries >= options.delivery_limit)
    return 0;
  return row.expires_at + retry_delay_us(options, expiries, 0);
}

/// A replaced filter. It applies to messages pushed up to the entry `until`.
struct past_filter {
  std::string where;
  uint64_t until = 0;

  bool operator==(const past_filter&) const = default;
};

struct group_record { // subscription of a (queue name, group)
  std::string queue, group;
  subscription_mode mode = subscription_mode::from_new;
  uint64_t since_index = 0; // from_new: only appends of later entries
  time_us from = 0;         // timestamp: first message at or after
  bool conflation = false;
  time_us created_at = 0;
  bool paused = false; // by an operator: it gets nothing
  /// The filter, as `where::text` writes it; empty: all messages.
  /// `where_before` applies to messages pushed up to the entry `where_since`.
  std::string where, where_before;
  uint64_t where_since = 0;
  /// The filters that preceded `where_before`, oldest first.
  std::vector<past_filter> older_filters = {};

  bool operator==(const group_record&) const = default;
};

struct timer_record {
  std::string queue, timer_key, partition, txn;
  uuid message_id;
  time_us deliver_at = 0, created_at = 0;
  uint32_t attempts = 0; // failed attempts to fire so far
  std::string last_error;
  slice payload;
  std::string headers; // a JSON object; empty: none
  /// Of one that recurs: `txn` and a run's time make the message's id.
  std::optional<timer_runs> runs = std::nullopt;
};

struct stored_message { // as an append carries it; offset and time come at
                        // apply
  uuid message_id;
  std::string transaction_id; // empty: the message id's text
  std::optional<uuid> trace_id;
  std::string producer_sub;
  slice payload;
  std::string headers;        // a JSON object; empty: none
  std::string replay_of = {}; // an encoded replay_origin; empty: not a copy
};

// -- effects ------------------------------------------------------------------

/// Writes a queue's record whole. `ensure` leaves an existing one alone.
struct put_queue {
  queue_record queue;
  bool ensure = false;
};
/// Idempotent: the first transaction to push there may have rolled back.
struct ensure_partition {
  queue_id queue = 0;
  partition_id partition = 0;
  std::string name;
};
struct append {
  queue_id queue = 0;
  partition_id partition = 0;
  std::vector<stored_message> messages;
};
struct put_cursor {
  queue_id queue = 0;
  partition_id partition = 0;
  std::string group;
  cursor_record cursor;
  uuid closed_lease; // nil, or the lease that this write ends
  /// An ack that named no lease has completed a message. Only for the history.
  bool unfenced = false;
};
/// The payload is copied at apply from the node's own store.
struct file_dead_letter {
  uuid id;
  queue_id queue = 0;
  partition_id partition = 0;
  std::string group;
  offset_t offset = 0;
  uint32_t retries = 0;
  std::string error;
  /// The dead letter keeps the message's trace id and origin, and nothing is
  /// filed for a message that retention has removed. False only in the entries
  /// of earlier releases.
  bool keeps_origin = false;
};
struct put_group {
  uuid tenant;
  group_record group;
};
struct put_kv {
  uuid tenant;
  std::string ns, key;
  slice value;
  version_t version = 0;
  time_us expires_at = 0; // 0: never
  version_t renewed = 0;  // of a permit: the version before its renewal
};
struct erase_kv {
  uuid tenant;
  std::string ns, key;
  version_t version = 0;
};
struct put_timer {
  uuid tenant;
  timer_record timer;
};
struct erase_timer {
  uuid tenant;
  std::string queue, timer_key;
};
/// A timer that failed for good: a dead letter of the group __timer__.
struct file_timer_dead_letter {
  uuid tenant;
  uuid id;
  queue_id queue = 0;
  timer_record timer;
};
struct erase_queue {
  uuid tenant;
  queue_id queue = 0;
  std::string name;
  bool keeps_groups = false; // their subscriptions stay
};
/// Retention: offsets below `upto` are no longer delivered, and rows that end
/// below `rows_from` are erased. Deduplication and repeated acks still use the
/// rows in between.
struct trim_partition {
  queue_id queue = 0;
  partition_id partition = 0;
  offset_t upto = 0;
  offset_t rows_from = 0;
  offset_t next = 0;         // of the partition when this was decided
  time_us list_at = 0;       // in the list of aging ones, while it has rows
  uint64_t erased_bytes = 0; // of a queue that counts them: see queue_accounts
  time_us newest_at = 0;     // when the message before `upto` was pushed, or 0
};
/// Erases the rows that `key::expiry_index` lists as expired at the entry's
/// stamp, oldest first, at most `limit`.
struct end_rows {
  uint32_t limit = 0;
};
/// Erases the row of a lease, unless it turns out to be live.
struct end_lease {
  uuid lease;
  partition_id partition = 0;
};
/// Stores the reply to this entry's request, for resubmissions. A pushed
/// message's offset is relative to its append, because only apply knows where
/// that starts.
struct put_outcome {
  slice encoded_reply; // an encoded reply
  /// By push: one more than the position among the entry's appends of the one
  /// that it is in; 0: the offset is a stored original's.
  std::vector<uint32_t> appends;
  /// Of a call with an Idempotency-Key.
  uint64_t fingerprint = 0;
  /// It is kept until then; 0: as long as all are.
  time_us ends_at = 0;
  /// What it is stored under; nil: the entry's request id.
  uuid key = {};
};

/// The group has never read the partition.
struct erase_cursor {
  queue_id queue = 0;
  partition_id partition = 0;
  std::string group;
  uuid closed_lease; // nil, or the lease that this write ends
};
/// In place of an entry's index where the leader does not know it yet.
inline constexpr uint64_t this_entry = UINT64_MAX;

/// Rewrites or, with `erased`, removes a subscription while its group may be
/// reading.
struct change_group {
  uuid tenant;
  group_record group;
  bool erased = false;
};
struct erase_dead_letters {
  std::vector<dead_letter_ref> dead_letters;
};

struct put_trace {
  uuid tenant;
  trace record;
  time_us ends_at = 0;
};
/// Maintains a namespace's change list while it may be watched. Repeated until
/// the existing keys are listed, `limit` at a time, and then whenever half of
/// its lifetime has passed.
struct watch_space {
  uuid tenant;
  std::string ns;
  version_t version = 0;   // of the tenant's from here on, above all before
  version_t forgotten = 0; // earlier deletions up to here are not known
  time_us until = 0;
  uint32_t limit = 0;
  /// The deletions that the leader knows of so far.
  std::vector<erase_kv> deleted;
};
/// Lets a node verify that it has the payload encryption key.
struct check_payload_key {
  std::string sealed;
};
/// Every later entry of the Raft group is encrypted: see state_encryption.hpp.
/// Follows a `check_payload_key` in its entry.
struct encrypt_all {};

/// How far the KV values have been brought under the active key.
struct rewrite_progress {
  uint64_t pass = 0;     // each change of the active key starts a new one
  std::string next = {}; // the row key at which the pass continues
  bool done = false;
  uint64_t rewritten = 0;
  uint64_t unreadable = 0; // skipped, because the leader lacked their key
  /// The ids of earlier active keys, under which values may remain.
  std::vector<uint32_t> old_keys = {};

  bool operator==(const rewrite_progress&) const = default;
};
struct rewritten_value {
  std::string row_key;
  version_t version = 0; // that was read
  slice value;
};
/// Replaces KV values by other ciphertext of the same plaintext, so no client
/// sees a change. Skips the keys that no longer have the version that was read,
/// and ignores `progress` if another pass has started.
struct rewrite_values {
  std::vector<rewritten_value> values;
  rewrite_progress progress;
};
/// Erases the stored replies that have expired, as each `put_outcome` does.
struct expire_outcomes {};
/// Rejects the attempts that rank below `rank` until `ends_at`. Lowers neither
/// value of an existing fence. See protocol/attempt_fences.hpp.
struct raise_fence {
  uuid id;
  uint64_t scope = 0;
  uint64_t rank = 0;
  time_us ends_at = 0;
};

/// The cluster's identity, by which nodes know that their data belongs
/// together. Drawn once, by the entry that raises group 0 to level 2.
struct name_cluster {
  uuid id;
};

/// An upper bound of how far the cluster clock is behind true time, so that a
/// restart of all nodes does not jump over it.
struct record_clock_lag {
  time_us lag_us = 0;
};
/// Key versions continue at `from` or above, and all watches are reset: lost
/// members may have issued versions that this log lacks.
struct skip_versions {
  version_t from = 0;
  /// The cluster's new id (due_gap.hpp), and a candidate for its recovery id if
  /// it needs one (recovery_id.hpp). Both are nil below level 10.
  uuid cluster = {}, recovery = {};
};

/// Stores a consumer group's flow policy, or removes it if there is none.
struct put_flow {
  queue_id queue = 0;
  std::string group;
  std::optional<flow_policy> policy;
};
/// Adds the next slice of a queue's older rows to its accounts.
struct survey_queue {
  queue_id queue = 0;
};
/// Adds the next slice of a queue's partitions to its tally. Starts the tally
/// if it is missing or outdated. No earlier effect of the entry may touch the
/// queue.
struct tally_queue {
  queue_id queue = 0;
};

/// No consumer group, present or future, gets the messages below `end`.
struct cancel_messages {
  queue_id queue = 0;
  partition_id partition = 0;
  offset_t end = 0;
};

struct idle_partition {
  partition_id id = 0;
  std::string name;
  offset_t next = 0; // when this was decided
};
/// Removes partitions that have no rows, with their cursors and traces.
struct erase_partitions {
  uuid tenant;
  queue_id queue = 0;
  std::vector<idle_partition> partitions;
};

// clang-format off
#define EFFECT(name, ...) , name
using effect = one_of<void
#include "actors/domain/operations.def"
>;
// clang-format on

/// One Raft entry of the broker: the effects of one request.
struct log_entry {
  time_us stamp = 0; // leader's clock, never below an earlier entry's
  uuid request_id;   // nil: no client waits for it; but see gap_entry.hpp
  std::vector<effect> effects;
  /// At which it is written. Its group writes at this level, or a higher one,
  /// from here on.
  format_level level = first_level;
  /// Who sent the request: the `sub` of its token. Empty without a token, and
  /// for the broker's own entries. It is not encoded below
  /// format level 9.
  std::string principal = {};
};

/// effect_codec.cpp. Deterministic: equal entries give equal bytes.
std::string encode(const log_entry& entry);
/// Payload slices refer into `bytes`. Errors: damaged, format_newer.
result<log_entry> decode_entry(std::shared_ptr<const std::string> bytes);

} // namespace queen::domain
