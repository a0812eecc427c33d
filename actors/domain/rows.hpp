// Keys and values of the state store: the only place that knows their bytes.
// Each value begins with the format level at which it was written. Keys sort as
// their fields do (big-endian numbers, escaped strings where another field
// follows); each table is one first byte.
//
//   table        key                                    value
//   meta         'M' name                               bytes
//   queue        'Q' tenant name                        queue_record
//   queue by id  'q' queue                              tenant, name
//   partition    'P' queue partition                    partition_row
//   by name      'n' queue name                         partition
//   owner        'o' partition                          queue
//   append       'a' queue partition first_offset       append_row
//   cursor       'c' queue group partition              cursor_record
//   lease        'l' lease_id partition                 queue, group, tenant
//   group        'g' tenant queue-name group            group_record
//   dead letter  'd' queue dead_letter_id               dead_letter_row
//   letter age   'D' queue failed_at dead_letter_id     (empty)
//   kv           'k' tenant ns key                      kv_row
//   kv version   'v' tenant                             last version
//   kv forgotten 'f' tenant                             that when a key ended
//   unlisted space        'W' tenant ns                          namespace_row
//   kv change    'w' tenant ns version key              (empty); of a key that
//   went, when timer        't' tenant queue-name timer_key        timer_record
//   timer due    'u' deliver_at tenant queue timer_key  (empty)
//   aging        'x' queue since partition              (empty)
//   ending       'e' ends_at, the key of a row          (empty)
//   outcome      'r' range request_id                   outcome_row
//   kept outcome 'i' request_id                         outcome_row
//   fence        'b' id scope                           fence_row
//   trace        'T' tenant partition txn_hash trace_id trace_row
//   trace name   'y' tenant name trace_id               trace_location
//   accounts     'A' queue                              queue_accounts
//   idle         'z' queue last_at partition            (empty)
//   flow policy  'F' queue group                        flow_policy
//   tally        'J' queue                              queue_tally
//   tally index  'j' queue section time partition       (empty)

#pragma once

#include "actors/domain/effects.hpp"
#include "actors/domain/replies.hpp"
#include "persistence/store/shared_row.hpp"

#include <boost/container/small_vector.hpp>

#include <functional>

namespace queen::domain {

/// What decides the status of a partition's messages for one consumer group.
struct reader_mark {
  offset_t consumed = 0; // its cursor, or where its subscription starts
  offset_t delivered = 0;
  bool has_cursor = false, has_released = false;
  bool has_lease = false;                   // live or not
  job_status outcome = job_status::waiting; // `waiting`: none is recorded
  time_us held_until = 0;
  /// At most the push time of its oldest pending message.
  time_us pending_since = 0;

  bool operator==(const reader_mark&) const = default;
};

/// The stored state of a partition.
struct partition_row {
  std::string name;
  offset_t log_start = 0;  // the oldest retained offset
  offset_t rows_from = 0;  // the oldest with a row: see trim_partition
  offset_t next = 0;       // the offset that the next message gets
  time_us last_at = 0;     // createdAt of the newest message: monotone
  uint64_t last_index = 0; // raft index of the newest append
  time_us listed = 0;      // as aging, under this time; 0: it has no rows
  // These are kept only as far as the queue's accounts say.
  uint64_t stored_bytes = 0;
  uint64_t dead_letters = 0;
  bool listed_idle = false;   // in the idle index, under `last_at`
  offset_t cancelled_end = 0; // see cancel_messages
  time_us cancelled_at = 0;
  /// By reader of the queue's tally. Use `tallied_mark`.
  boost::container::small_vector<reader_mark, 1> marks = {};

  /// No message below this offset is delivered.
  offset_t first_deliverable() const {
    return log_start > cancelled_end ? log_start : cancelled_end;
  }

  bool operator==(const partition_row&) const = default;
};

/// A consumer group keeps a cursor under this id once one of its partitions has
/// been removed, so that it is still known to read the queue.
inline constexpr partition_id no_partition = 0;

/// What apply counts for a queue, from the first use of `maxStoredBytes` or
/// `idlePartitionSeconds` on. Older rows are added by `survey_queue`. Its
/// positions are the keys at which it continues; empty: it has finished.
struct queue_accounts {
  bool counts_bytes = false;
  uint64_t stored_bytes = 0;
  uint64_t counted_from_index = 0; // appends of earlier entries are surveyed
  partition_id surveyed_end = 0;   // later partitions have no such appends
  std::string appends_from;
  /// Dead letters are counted by partition, and partitions that have neither
  /// rows nor dead letters are in the idle index.
  bool lists_idle = false;
  std::string dead_letters_from, partitions_from;

  bool knows_bytes() const { return counts_bytes && appends_from.empty(); }
  bool needs_survey() const {
    return !appends_from.empty() || !partitions_from.empty();
  }
  bool operator==(const queue_accounts&) const = default;
};

struct dead_letter_row {
  uuid id;
  partition_id partition = 0;
  std::string partition_name, group, transaction_id, error;
  uuid message_id;
  uint32_t retries = 0;
  time_us failed_at = 0;
  std::string payload, headers;
  /// None: of a timer, or of level 2 and below.
  std::optional<offset_t> offset;
  std::optional<uuid> trace_id = std::nullopt;
  time_us pushed_at = 0;      // of the message; 0: unknown
  std::string replay_of = {}; // an encoded replay_origin; empty: not a copy

  bool operator==(const dead_letter_row&) const = default;
};

struct kv_row {
  std::string value; // JSON text, or its ciphertext: see payloads.hpp
  version_t version = 0;
  time_us expires_at = 0;
  time_us created_at = 0, updated_at = 0;
  version_t renewed = 0; // see put_kv

  bool operator==(const kv_row&) const = default;
};

/// A namespace of keys that is watched: its changes are listed.
struct namespace_row {
  time_us until = 0;       // then the list goes
  version_t forgotten = 0; // deletions up to here may be missing in it
  /// Keys from here on are still to be listed; none: all are.
  std::optional<std::string> next;

  bool operator==(const namespace_row&) const = default;
};

struct trace_row {
  trace record;
  time_us created_at = 0;
};
/// The message that a trace belongs to.
struct trace_location {
  partition_id partition = 0;
  uint64_t txn_hash = 0; // id_hash of the transaction id

  auto operator<=>(const trace_location&) const = default;
};

/// One append: the messages that one entry put into one partition. The header
/// and the ids' hashes stand first, so an index can be built without touching
/// payloads. Parsed lazily: the object shares the row and holds offsets in it.
class append_block {
public:
  /// Errors: damaged. The block shares the row.
  static result<std::shared_ptr<const append_block>>
  parse(persistence::shared_row row, offset_t first);

  offset_t first() const { return first_; }
  uint32_t count() const { return static_cast<uint32_t>(records_.size()); }
  offset_t end() const { return first_ + count(); }
  time_us created_at() const { return created_at_; } // of all its messages
  uint64_t index() const { return index_; }          // raft index of the entry
  uint64_t hash(uint32_t i) const; // id_hash of the transaction id
  std::string_view transaction_id(uint32_t i) const;
  size_t bytes() const { return row_.bytes.size(); }
  /// Whether any of its messages is the copy of a dead letter.
  bool has_replays() const { return has_replays_; }
  /// `self` keeps the views alive.
  static message_view view(const std::shared_ptr<const append_block>& self,
                           uint32_t i);

private:
  persistence::shared_row row_;
  offset_t first_ = 0;
  time_us created_at_ = 0;
  uint64_t index_ = 0;
  bool has_replays_ = false;
  struct record {
    uint32_t position;  // in row_
    uint32_t generated; // index into generated_ids_, or own_id
  };
  static constexpr uint32_t own_id = UINT32_MAX;
  boost::container::small_vector<record, 1> records_;
  // Texts of minted ids are made when the block is parsed, not stored.
  boost::container::small_vector<uuid_text, 1> generated_ids_;
};
using block_ptr = std::shared_ptr<const append_block>;

/// The size of the block's payloads, transaction ids and headers.
uint64_t stored_bytes_of(const block_ptr& block);

std::string encode_append_row(const append& effect, time_us created_at,
                              uint64_t index, format_level level);

std::string encode(const queue_record&, format_level);
std::string encode(const partition_row&, format_level);
std::string encode(const cursor_record&, format_level);
std::string encode(const group_record&, format_level);
std::string encode(const dead_letter_row&, format_level);
std::string encode(const kv_row&, format_level);
std::string encode(const timer_record&, format_level);
std::string encode(const namespace_row&, format_level);
std::string encode(const trace_row&, format_level);
std::string encode(const trace_location&, format_level);
std::string encode(const queue_accounts&, format_level);
std::string encode(const flow_policy&, format_level);
std::string encode(const rewrite_progress&, format_level);
result<queue_record> decode_queue(std::string_view);
result<partition_row> decode_partition(std::string_view);
result<cursor_record> decode_cursor(std::string_view);
result<group_record> decode_group(std::string_view);
result<dead_letter_row> decode_dead_letter(std::string_view);
result<kv_row> decode_kv(std::string_view);
result<timer_record> decode_timer(std::string_view);
result<namespace_row> decode_namespace(std::string_view);
result<trace_row> decode_trace(std::string_view);
result<trace_location> decode_trace_location(std::string_view);
result<queue_accounts> decode_accounts(std::string_view);
result<flow_policy> decode_flow(std::string_view);
result<rewrite_progress> decode_rewrite_progress(std::string_view);

// -- keys ---------------------------------------------------------------------

/// The key of a row that steps read or write.
using row_key = inline_bytes<120>;

namespace key {
/// The tables that a push reads for a partition that is not loaded: its id by
/// name, and its end offset.
inline constexpr const char* looked_up_tables = "nP";

std::string meta(std::string_view name);
row_key queue(const uuid& tenant, std::string_view name);
std::string all_queues();                  // prefix
std::string queues_of(const uuid& tenant); // prefix
std::string queue_by_id(queue_id);
row_key partition(queue_id, partition_id);
std::string partitions_of(queue_id); // prefix
row_key partition_by_name(queue_id, std::string_view name);
std::string partition_names_of(queue_id); // prefix
std::string owner(partition_id);
row_key append(queue_id, partition_id, offset_t first);
std::string appends_of(queue_id, partition_id); // prefix
std::string appends_of_queue(queue_id);         // prefix
row_key cursor(queue_id, std::string_view group, partition_id);
std::string cursors_of(queue_id, std::string_view group); // prefix
std::string cursors_of_queue(queue_id);                   // prefix
row_key lease(const uuid& lease_id, partition_id);
std::string leases_of(const uuid& lease_id); // prefix
std::string all_leases();                    // prefix
std::string group(const uuid& tenant, std::string_view queue,
                  std::string_view group);
std::string groups_of(const uuid& tenant, std::string_view queue); // prefix
/// Prefix: of all queues whose names begin so.
std::string groups_from(const uuid& tenant, std::string_view queue);
std::string dead_letter(queue_id, const uuid& id);
std::string dead_letters_of(queue_id); // prefix
/// Lists a dead letter that retention may delete.
row_key dead_letter_age(queue_id, time_us failed_at, const uuid& id);
std::string dead_letter_ages_of(queue_id); // prefix
row_key kv(const uuid& tenant, std::string_view ns, std::string_view key);
std::string kv_of(const uuid& tenant, std::string_view ns); // prefix
row_key kv_version(const uuid& tenant);
std::string kv_forgotten(const uuid& tenant);
std::string watched_namespace(const uuid& tenant, std::string_view ns);
std::string all_watched_namespaces(); // prefix
std::string change(const uuid& tenant, std::string_view ns, version_t version,
                   std::string_view key);
std::string changes_of(const uuid& tenant, std::string_view ns); // prefix
std::string trace(const uuid& tenant, const trace_location& location,
                  const uuid& id);
std::string traces_of(const uuid& tenant,
                      const trace_location& location); // prefix
std::string trace_name(const uuid& tenant, std::string_view name,
                       const uuid& trace_id);
std::string traces_named(const uuid& tenant, std::string_view name); // prefix
std::string trace_names(const uuid& tenant);                         // prefix
row_key timer(const uuid& tenant, std::string_view queue, std::string_view key);
std::string timers_of(const uuid& tenant, std::string_view queue); // prefix
row_key timer_due(time_us at, const uuid& tenant, std::string_view queue,
                  std::string_view key);
std::string timers_due(); // prefix
/// Where the timers begin that are due at `at` or later.
std::string timers_due_from(time_us at);
/// Outcomes expire together: one range covers a few minutes.
row_key outcome(uint64_t range, const uuid& request_id);
std::string outcomes_of(uint64_t range); // prefix
/// Of one that is kept for longer.
std::string kept_outcome(const uuid& request_id);
row_key fence(const uuid& id, uint64_t scope);
/// Lists a partition that has rows by the time that retention must examine:
/// usually that of its oldest message.
row_key retention_index(queue_id, time_us since, partition_id);
std::string retention_index_of(queue_id); // prefix
/// Lists an expiring row by its expiry time.
row_key expiry_index(time_us at, std::string_view row_key);
std::string expiry_index_prefix(); // prefix
std::string accounts(queue_id);
std::string all_accounts(); // prefix
/// Lists a partition without rows by the time of its last push.
row_key idle_index(queue_id, time_us last_at, partition_id);
std::string idle_index_of(queue_id); // prefix
std::string flow(queue_id, std::string_view group);
std::string flows_of(queue_id);                                    // prefix
std::string traces_of_partition(const uuid& tenant, partition_id); // prefix
std::string tally(queue_id);
std::string all_tallies(); // prefix
/// Lists a partition in one section of its queue's tally index.
row_key tally_index(queue_id, uint64_t section, time_us at, partition_id);
std::string tally_section(queue_id, uint64_t section); // prefix
std::string tally_index_of(queue_id);                  // prefix

/// The end of the range that a prefix covers.
std::string prefix_end(std::string_view prefix);

// Back again; false when the key is not of that table.
bool parse_partition(std::string_view key, queue_id&, partition_id&);
bool parse_append(std::string_view key, queue_id&, partition_id&,
                  offset_t& first);
bool parse_cursor(std::string_view key, queue_id&, std::string& group,
                  partition_id&);
bool parse_lease(std::string_view key, uuid&, partition_id&);
bool parse_queue(std::string_view key, uuid& tenant, std::string& name);
bool parse_group(std::string_view key, uuid& tenant, std::string& queue,
                 std::string& group);
bool parse_kv(std::string_view key, uuid& tenant, std::string& ns,
              std::string& key_text);
bool parse_watched_namespace(std::string_view key, uuid& tenant,
                             std::string& ns);
bool parse_change(std::string_view key, uuid& tenant, std::string& ns,
                  version_t& version, std::string& key_text);
bool parse_trace_name(std::string_view key, uuid& tenant, std::string& name,
                      uuid& trace_id);
bool parse_timer(std::string_view key, uuid& tenant, std::string& queue,
                 std::string& timer_key);
bool parse_timer_due(std::string_view key, time_us&, uuid& tenant,
                     std::string& queue, std::string& timer_key);
bool parse_retention_index(std::string_view key, queue_id&, time_us& since,
                           partition_id&);
bool parse_expiry_index(std::string_view key, time_us&, std::string& row_key);
bool parse_tally_index(std::string_view key, time_us& at, partition_id&);
bool parse_dead_letter_age(std::string_view key, queue_id&, time_us& failed_at,
                           uuid& id);
bool parse_accounts(std::string_view key, queue_id&);
bool parse_idle_index(std::string_view key, queue_id&, time_us& last_at,
                      partition_id&);
} // namespace key

/// The stored reply to a request, kept for a while under its request id.
struct outcome_row {
  std::string encoded_reply;     // an encoded reply
  std::vector<uint32_t> appends; // see put_outcome
  std::vector<offset_t> firsts;  // where the entry's appends begin
  uint64_t fingerprint = 0;      // see put_outcome

  bool operator==(const outcome_row&) const = default;
};
std::string encode(const outcome_row&, format_level);
result<outcome_row> decode_outcome(std::string_view);

/// See raise_fence.
struct fence_row {
  uint64_t rank = 0;
  time_us ends_at = 0;
};
std::string encode(const fence_row&, format_level);
result<fence_row> decode_fence(std::string_view);

struct lease_row {
  queue_id queue = 0;
  std::string group;
  uuid tenant;

  bool operator==(const lease_row&) const = default;
};
std::string encode(const lease_row&, format_level);
result<lease_row> decode_lease(std::string_view);

/// The value of `queue by id`: the key of the queue's record.
struct queue_address {
  uuid tenant;
  std::string name;

  bool operator==(const queue_address&) const = default;
};
std::string encode(const queue_address&, format_level);
result<queue_address> decode_queue_address(std::string_view);

/// Like `encode`, without an allocation. For the rows that steps write.
template <class Row>
persistence::row_buffer encode_inline(const Row& row, format_level level);

/// Values that are one number: `by name`, `owner`, `kv version`, counters.
std::string encode_number(uint64_t);
result<uint64_t> decode_number(std::string_view);

} // namespace queen::domain
