// What clients ask for, after the edge has checked its shape: every 400 has
// already been answered, ids are minted, payloads are slices of the
// body. Commands are immutable once sent; many actors read them at once.

#pragma once

#include "actors/domain/ids.hpp"
#include "actors/domain/queue_options.hpp"
#include "actors/domain/recurrence.hpp"
#include "config/error.hpp"

#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

namespace queen::domain {

// `who` is the subject of the caller's token, for the list of events; empty:
// there was none.

// -- the parts of a transaction ----------------------------------------------

struct push_item {
  std::string queue;
  std::string partition{default_partition};
  std::string transaction_id; // empty: the message id's text
  uuid message_id;
  std::optional<uuid> trace_id;
  slice payload;              // JSON text as received
  std::string producer_sub;   // empty: null on the wire
  std::string headers;        // a JSON object; empty: none
  std::string replay_of = {}; // an encoded replay_origin; empty: not a copy

  /// The client gave no transaction id.
  bool minted() const { return transaction_id.empty(); }
};

enum class ack_status : uint8_t { completed, failed, retry, dlq };

struct ack_item {
  std::string transaction_id;
  partition_id partition = 0; // 0: the text was no partition id, so unknown
  std::string group{queue_mode_group};
  std::optional<std::string> lease_id; // as sent; may be no UUID at all
  ack_status status = ack_status::completed;
  std::string error; // kept on a dead letter
  /// How long the messages wait that it brings back; none: as the queue says.
  std::optional<uint32_t> delay_ms;
};

enum class kv_op_kind : uint8_t {
  get,
  get_many,
  get_prefix,
  put,
  put_if_absent,
  erase,
  incr,
  check
};

/// A JSON number: exact while both sides are integers.
struct number {
  bool integral = true;
  int64_t whole = 0;
  double real = 0;
};

enum class lock_kind : uint8_t { acquire, renew, release, get };

/// What is asked of a lock, whose permits are keys: see kv_locks.hpp.
struct lock_request {
  lock_kind kind = lock_kind::get;
  std::string owner;            // empty: none was named
  uint32_t ttl_seconds = 0;     // acquire, renew
  uint32_t limit = 1;           // acquire: how many may hold it
  version_t token = 0;          // renew, release
  std::optional<uint32_t> slot; // renew, release: of the permit

  bool operator==(const lock_request&) const = default;
};

struct kv_op {
  kv_op_kind kind = kv_op_kind::get;
  std::string ns;
  std::string key;
  std::vector<std::string> keys; // get_many
  slice value;                   // put, put_if_absent: compact JSON text
  bool value_too_large = false;  // over the ceiling: a refusal at its turn
  uint32_t ttl_seconds = 0;      // 0: forever
  std::optional<version_t> expect;
  bool required = false;
  number delta;
  std::optional<number> min, max;
  // get_prefix
  std::string prefix, after;
  uint32_t limit = 100;
  bool keys_only = false;
  /// The operation is about the lock of the name `key`, whatever `kind` says.
  std::optional<lock_request> lock;
};

enum class timer_op_kind : uint8_t { schedule, reschedule, cancel };

struct timer_op {
  timer_op_kind kind = timer_op_kind::schedule;
  std::string queue;
  std::string timer_key;
  std::string partition{default_partition};
  int64_t delay_us = 0;
  std::string txn; // schedule: the promised transactionId (the message id's
                   // text when absent); cancel: echoed
  uuid message_id; // promised id of the message
  slice payload;   // JSON text of the future message
  // Refusals at their turn, after acks, pushes and KV. A payload over the
  // ceiling is not carried.
  bool beyond_horizon = false;
  bool payload_too_large = false;
  /// The timer fires, and its message is among the call's pushes. The wheel
  /// asks for it when it is due.
  bool fire = false;
  std::string headers; // of the future message
  std::optional<recurrence> recurs;
  /// `fire`, asked for by a client: the tenant group adds the message.
  bool by_hand = false;
  /// Of a timer that recurs: its next run's message, or the extra one's.
  uuid next_id;
  /// Keeps the next run of a stored timer that has the same rule.
  bool ensure = false;
  /// With `fire`: the run was missed, so it is skipped without a message.
  bool skip = false;
};

/// Which route a transaction came by: it decides how verdicts are read. Only
/// `transaction` is all-or-nothing for acks and duplicates; the others report
/// item by item.
enum class call_kind : uint8_t { transaction, push, ack, kv, timers };

struct dead_letter_ref {
  queue_id queue = 0;
  uuid id;

  bool operator==(const dead_letter_ref&) const = default;
};

struct transaction {
  uuid request_id; // resubmissions share it; the transactionId of the answer
  uuid tenant;
  call_kind kind = call_kind::transaction;
  std::vector<push_item> pushes;
  std::vector<ack_item> acks;
  std::vector<std::string> required_leases;
  std::vector<kv_op> kv;
  std::vector<timer_op> timers;
  /// Collects the votes, tells them and writes nothing.
  bool explain = false;
  /// Of the client's Idempotency-Key; nil: it gave none. The answer is kept
  /// under it, for the same call only, which `fingerprint` tells from others.
  uuid key_id;
  uint64_t fingerprint = 0;
  /// Dead letters that the entry removes, beside what it pushes.
  std::vector<dead_letter_ref> removed;

  /// Under which the log knows the call, however often it comes.
  const uuid& log_id() const { return key_id.nil() ? request_id : key_id; }
  /// By whose token a timer fires, for the list of events.
  std::string who;
};

// -- pop, lease extend --------------------------------------------------------

enum class subscription_mode : uint8_t { from_new, all, timestamp };

struct pop {
  uuid request_id;
  uuid tenant;
  std::optional<std::string> queue; // absent: discovery by labels below
  std::optional<std::string> partition;
  std::string name_space, task;
  std::string group{queue_mode_group};
  uint32_t batch = 200;
  uint32_t partitions = 1;
  std::optional<uint32_t> lease_seconds; // absent: the queue's leaseTime
  bool wait = false;
  uint32_t timeout_ms = 30000;
  subscription_mode mode = subscription_mode::from_new;
  time_us from = 0; // mode timestamp
  bool auto_ack = false;
  bool conflation = false;
  bool autopilot = false;
  /// Takes nothing: tells what holds messages back.
  bool explain = false;
  std::string where; // as `where::text` writes it; empty: the call has none
  /// Who asks, for whoever looks at leases: what the client calls itself, or
  /// the subject of its token.
  std::string worker;
};

struct extend_lease {
  uuid tenant;
  std::string lease_id; // as sent
  std::optional<uint32_t> seconds;
};

// -- consumer groups ----------------------------------------------------------

enum class group_target : uint8_t {
  end,    // behind the newest message
  time,   // to the first message at or after a time
  nowhere // the group has never been there
};
/// Moves the cursors of a group, in one partition or in all, and ends what is
/// leased there.
struct move_group {
  uuid tenant;
  std::string group;
  std::optional<std::string> queue; // absent: all; only to nowhere
  std::optional<std::string> partition;
  group_target to = group_target::end;
  time_us at = 0;
  /// To nowhere: the group begins again where its subscription says.
  bool keeps_subscription = false;
  /// In place of a time, in one partition.
  std::optional<offset_t> offset;
  /// Moves nothing: tells how many messages would come again or be passed over.
  bool dry_run = false;
  std::string who;
};
/// From when on the group reads partitions that it has not touched yet.
struct subscribe_group {
  uuid tenant;
  std::string group;
  time_us from = 0;
  /// Or another filter for a group that filters this queue.
  std::optional<std::string> queue;
  std::string where;
  std::string who;
};
/// The group gets nothing of the queue until it goes on.
struct pause_group {
  uuid tenant;
  std::string group, queue;
  bool paused = false;
  std::string who;
};

// -- dead letters -------------------------------------------------------------

/// Pushes the message of a dead letter again and removes the letter.
struct replay_dead_letter {
  uuid request_id; // the pushed message's id, too
  uuid tenant;
  uuid id; // nil: the newest of the message below
  partition_id partition = 0;
  std::string transaction_id;
  std::optional<std::string> to_queue, to_partition;
  std::string who;
  bool own_group_only = false; // only the dead letter's group gets the copy
};
/// Of one message, of every group; or all of a queue.
struct remove_dead_letters {
  uuid tenant;
  std::optional<std::string> queue, group;
  partition_id partition = 0;
  std::string transaction_id;
  std::optional<std::string> signature; // see signature.hpp
  std::string who;
};
/// Replays all that match, each partition's in their order.
struct replay_dead_letters {
  uuid tenant;
  std::string queue;
  std::optional<std::string> group, partition, signature;
  std::string where;        // empty: all
  time_us from = 0, to = 0; // of the failure, both included
  uint32_t limit = 1000;
  bool dry_run = false;
  std::string who;
  bool own_group_only = false; // only the dead letter's group gets the copy
};

// -- traces -------------------------------------------------------------------

/// What an application notes about a message.
struct trace {
  uuid id;
  partition_id partition = 0;
  std::string transaction_id;
  std::string group{queue_mode_group};
  std::string event_type{"info"};
  std::vector<std::string> names;
  slice data; // JSON text
  // As they were called then.
  std::string queue, partition_name;
};
struct add_trace {
  uuid tenant;
  trace what;
};

// -- keys ---------------------------------------------------------------------

/// Waits until something in the namespace is newer than a version.
struct watch_keys {
  uuid tenant;
  std::string ns;
  std::optional<std::string> key; // that one alone
  std::string prefix;
  version_t after = 0;
  uint32_t timeout_ms = 30000;
};

// -- queues -------------------------------------------------------------------

/// One option of configure: absent keeps (merge), reset is an explicit null.
struct option_change {
  std::string name; // wire name, known to be one of the table's
  bool reset = false;
  uint32_t number = 0; // booleans as 0 and 1
  std::string text;
};

struct configure_queue {
  uuid tenant;
  std::string queue;
  bool replace = false;
  std::optional<std::string> name_space, task; // "" resets
  std::vector<option_change> options;
  std::string who;
};

struct delete_queue {
  uuid tenant;
  std::string queue;
  std::string who;
};
struct list_queues {
  uuid tenant;
};
struct describe_queue {
  uuid tenant;
  std::string queue;
};
struct list_dead_letters {
  uuid tenant;
  std::optional<std::string> queue, group;
  uint32_t limit = 100, offset = 0;
};

// -- reads --------------------------------------------------------------------

struct peek_timer {
  uuid tenant;
  std::string queue, timer_key;
};
struct list_timers {
  uuid tenant;
  std::string queue;
  std::string after;
  uint32_t limit = 100;
  bool count_only = false;
  std::string prefix; // count mode
};

struct fetch_entry {
  std::string queue, partition;
  offset_t offset = 0;
  uint32_t max_bytes = 1 << 20;
};
struct fetch {
  uuid tenant;
  std::vector<fetch_entry> entries;
  uint32_t max_wait_ms = 0;
  uint32_t min_bytes = 1;
};
struct fetch_offset_entry {
  std::string queue, partition;
  time_us at = 0;
};
struct fetch_offsets {
  uuid tenant;
  std::vector<fetch_offset_entry> entries;
};

// -- the cluster --------------------------------------------------------------

/// What is to become of a raft group's members. Every group of the cluster is
/// asked the same.
enum class members_change : uint8_t {
  none, // only tell who they are
  add_learner,
  promote, // learners to voters
  set_voters,
  remove
};
struct change_members {
  uuid tenant; // none is meant
  members_change kind = members_change::none;
  std::vector<uint64_t> ids;
  std::string raft, http; // of a new learner, host:port
  std::string who;
};

/// The group is to write at this format level from now on. Every group of the
/// cluster is asked the same; 0: only tell at which it writes.
struct raise_format {
  uuid tenant; // none is meant
  uint32_t level = 0;
};

/// The variant of operations.def's lines, whose commas stand first.
template <class Nothing, class... Operations>
using one_of = std::variant<Operations...>;

// clang-format off
#define COMMAND(name, ...) , name
using command = one_of<void
#include "actors/domain/operations.def"
>;
// clang-format on

/// command_codec.cpp. At the lowest format level that can say it.
std::string encode(const command& what);
/// Payload slices refer into `bytes`. Errors: damaged, format_newer.
result<command> decode_command(std::shared_ptr<const std::string> bytes);

} // namespace queen::domain
