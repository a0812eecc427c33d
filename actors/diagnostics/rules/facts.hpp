// The input of the diagnostic rules: plain values collected from committed
// rows, node reports and the metrics history.

#pragma once

#include "actors/diagnostics/rules/outbox_facts.hpp"
#include "actors/diagnostics/rules/workflow_facts.hpp"
#include "actors/domain/resources/flow.hpp"
#include "actors/domain/rows.hpp"
#include "actors/protocol/deleted_declarations.hpp"
#include "persistence/store/store.hpp"

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace queen::actors::diagnostics {

/// A consumer group's activity in the last five minutes, from the metrics
/// history.
struct activity {
  uint64_t pops = 0; // empty ones included
  uint64_t acked = 0, failed = 0;
  domain::time_us last_pop = 0, last_ack = 0; // 0: not in the history
  double pushed_per_s = 0, acked_per_s = 0;
  /// A node's history is missing, or has merged the rows of less busy groups,
  /// so the counts may be too low.
  bool is_partial = false;
};

/// A limit of a flow policy that holds back deliveries.
struct limit_facts {
  domain::hold_reason reason = domain::hold_reason::rate_limit;
  std::optional<std::string> key = std::nullopt; // empty: the group's own limit
  uint64_t partitions = 0; // of all keys that are at a limit
  /// Other messages are waiting too, so the limit is no reason to ack nothing.
  bool is_partial = false;

  /// Whether limits can account for `behind` partitions with pending messages.
  bool covers(uint64_t behind) const { return !key || partitions >= behind; }
};
/// Finds such a limit in the leader's view of a policy.
std::optional<limit_facts> limit_reached(const domain::flow_reply& view);
/// Whether the view may omit keys at a limit whose partitions are waiting.
bool omits_waiting_keys(const domain::flow_reply& view);

struct failing_partition {
  std::string name, error;
  uint32_t attempts = 0;
};

/// A consumer group on one queue. A partition is late if its next message for
/// the group is five minutes older than the queue's own delay explains.
struct group_facts {
  std::string queue, group;
  uint64_t partitions = 0, behind = 0, late = 0;
  uint64_t pending = 0;       // messages
  domain::time_us oldest = 0; // push time of the oldest one
  std::string oldest_partition = {};
  bool paused = false;
  bool unordered = false; // each message of the queue has its own partition
  bool has_flow_policy = false;
  /// Only the leader knows this, so `read_facts` leaves it empty.
  std::optional<limit_facts> limit = std::nullopt;
  /// Retention removes messages once every group has consumed them, so this
  /// group's backlog holds disk space.
  bool blocks_retention = false;
  /// The worker that has leased the oldest message; an empty name if unknown.
  std::optional<std::string> oldest_holder = std::nullopt;
  /// A group that subscribed to the queue later, possibly as its new name.
  std::string newer_group = {};
  int64_t failing_us = 0; // see `queries::failing_us`
  std::map<std::string, uint64_t> retry_errors = {}; // of jobs, by text
  // The remaining fields cover the late partitions that were examined.
  std::map<domain::hold_reason, uint64_t> held;
  domain::time_us held_until = 0; // when the last hold ends
  uint64_t redelivered = 0; // partitions whose next message is a redelivery
  std::map<std::string, uint64_t> errors; // failed acks by error signature
  /// Of an ordered queue, the one whose failed message has the most attempts.
  std::optional<failing_partition> failing = std::nullopt;
  std::vector<std::string> late_partitions = {}; // only with a flow policy
  /// Empty if the history does not cover the period.
  std::optional<activity> recent = std::nullopt;
  /// When a node last saw one of its workers; 0 if none remembers one.
  domain::time_us last_seen = 0;
  int64_t max_age_us = 0; // retention deletes unconsumed messages; 0: never
  domain::time_us expired_at = 0; // see `last_expiry`
  /// From the cursors of a late group's jobs; 0 if not in the last 5 minutes.
  domain::time_us completed_at = 0;
  /// Set only for a week-old backlog, unless the history rules out a pop.
  bool may_have_popped_this_week = false;
  bool subscribes_by_labels = false, reads_other_queues = false;
  domain::time_us subscribed_at = 0; // 0: unknown

  bool was_active_since(domain::time_us since) const {
    return last_seen > since || completed_at > since ||
           (recent && recent->last_pop > since);
  }
};
/// Also determines whether the limit accounts for all of the group's lag.
std::optional<limit_facts> limit_reached(const domain::flow_reply& view,
                                         const group_facts& group,
                                         domain::time_us now);

struct dead_letter_facts {
  std::string queue, group, error; // `error` is a signature
  uint64_t count = 0;
  domain::time_us first = 0, last = 0;
  std::string last_error = {}; // the first line of the newest one's text
  bool has_receiver = true;    // the group still reads the queue
  bool are_jobs = false;
  uint64_t not_dead = 0; // those that a retry of all dead jobs would skip
  /// Those of an ordered queue that the group may have received again.
  uint64_t rewound = 0;
  /// Those of an ordered queue whose message has a later copy for the group.
  uint64_t copied = 0;
  /// The search could not rule out such a copy for all that a replay takes.
  bool may_be_copied = false;
  uint64_t inbox_conflicts = 0;
};

/// Retention has deleted messages that a consumer group had not consumed.
struct expiry_facts {
  std::string queue, group;
  domain::time_us last = 0;
  bool is_former = false; // it read only a deleted queue of this name
};

/// A queue that has old messages and no consumer group.
struct unread_facts {
  std::string queue;
  uint64_t messages = 0;
  domain::time_us oldest = 0;
  bool fetched = false;   // clients read it by offset in the last hour
  int64_t max_age_us = 0; // retention deletes unconsumed messages; 0: never
};

/// A queue at 80% of its size limit or more.
struct size_facts {
  std::string queue;
  domain::queue_options options = {};
  uint64_t stored_bytes = 0;
  /// Estimates for the examined partitions: the bytes of messages that a group
  /// has yet to consume, that all groups have consumed, and that retention has
  /// removed but the dedup window still keeps.
  uint64_t unread_bytes = 0, consumed_bytes = 0, expired_bytes = 0;
  std::string slowest_group = {}; // empty: the queue has no consumer group

  bool is_full() const { return stored_bytes >= options.max_stored_bytes; }
};

struct timer_facts {
  std::string queue;
  uint64_t overdue = 0, rejected = 0;
  domain::time_us due = 0; // the earliest due time
  std::string error;       // of the last rejection
};

struct backup_facts {
  domain::time_us last_success = 0; // 0: none
  domain::time_us due = 0;          // in the past until that run has succeeded
  std::string last_error = {};
};

struct archive_facts {
  int64_t delay_us = 0;
  domain::time_us last_gap_at = 0; // 0: none
  std::string last_error = {};
  bool is_restorable = true;
  int64_t unprotected_us = 0;
};

struct node_facts {
  uint64_t id = 0;
  bool responded = false;
  unsigned disk_used_percent = 0, disk_high_percent = 100;
  bool rejects_writes = false;
  /// Extrapolated from the last hours. Empty if usage is not growing or
  /// unknown.
  std::optional<int64_t> full_in_us = std::nullopt;
  uint64_t behind = 0;   // log entries behind the leader
  uint64_t restarts = 0; // actor restarts since the node started
  std::optional<backup_facts> backup = std::nullopt; // empty: no schedule
  /// The expiry of each certificate, by the setting that names its file.
  std::map<std::string, domain::time_us> certificates = {};
  std::optional<archive_facts> archive = std::nullopt; // empty: no archive
  bool disk_stalled = false;
  std::vector<uint64_t> unreachable = {}; // to which it cannot connect
  bool lagging = false; // it has long lacked committed entries
  /// Nodes of an earlier cluster that counts this node as a voter.
  std::vector<uint64_t> claimants = {};
};

struct raft_group_facts {
  uint32_t group = 0;
  uint64_t leader = 0; // 0: no leader
  std::vector<uint64_t> voters,
    unreachable; // `unreachable`: voters that the leader cannot reach
};

/// The workers of a consumer group that have just been refused for their SDK.
struct older_workers {
  std::string queue, group;
  uint64_t count = 0;
  std::string example; // the name or address of one
};

struct facts {
  domain::time_us now = 0;
  std::vector<group_facts> groups;
  /// The default group leaves no row until it has received a message. These are
  /// its facts for the queues without groups in which it would be late. No rule
  /// reads them: see `confirm_default_groups`.
  std::vector<group_facts> possible_default_groups;
  std::vector<dead_letter_facts> dead_letters;     // of the last 24 hours
  std::vector<dead_letter_facts> old_dead_letters; // of earlier days
  std::vector<unread_facts> unread;                // growing queues
  std::vector<unread_facts> unread_jobs; // unordered ones that are not growing
  std::vector<unread_facts> unread_expiring; // at half of their retention time
  std::vector<expiry_facts> expiries;
  std::vector<size_facts> sizes;
  /// The queues that have a retention time, but `retentionEnabled` off.
  std::vector<domain::queue_record> retention_off;
  std::vector<timer_facts> timers;
  std::vector<workflow_facts> workflows;
  std::vector<outbox_facts> outboxes;
  std::vector<deleted_declarations> deletions;
  domain::time_us restored_at = 0; // or recovered by force; 0: never
  bool complete = true;            // false if a row limit was reached
  // Other tenants than the default one get only their own Raft group.
  std::vector<node_facts> nodes;
  std::vector<raft_group_facts> raft_groups;
  uint32_t own_group = 0;       // the tenant's Raft group
  bool unauthenticated = false; // no tokens, on a non-loopback address
  bool clock_is_manual = false;
  format_level level = newest_level; // the lowest among the Raft groups
  std::vector<older_workers> refused_workers;

  /// Everything stalls then, and only `no-leader` reports it.
  bool is_leaderless() const {
    for (auto& raft_group : raft_groups)
      if (raft_group.group == own_group && raft_group.leader == 0)
        return true;
    return false;
  }
};

/// Bounds on the rows that `read_facts` reads. A larger queue is diagnosed from
/// its first partitions, or from evenly spread ones if it is unordered.
struct row_limits {
  size_t partitions_per_group = 10'000, partitions = 100'000;
  size_t partitions_per_size = 1'000; // examined to explain a queue's size
  size_t late_per_group = 100;        // examined in detail
  size_t dead_letters_per_queue = 1'000, timers = 1'000;
  size_t old_dead_letters_per_queue = 100;
  size_t audit_events = 10'000;
  /// Of the messages that are searched for copies of dead letters.
  size_t later_messages = 20'000, later_bytes = 16 << 20;
};
void read_facts(const persistence::store& store, const domain::uuid& tenant,
                const row_limits& limits, facts& out);
/// Moves the possible default groups that have popped into `groups`. Their
/// queues then no longer count as unread.
void confirm_default_groups(
  facts& out, const std::function<bool(const group_facts&)>& has_popped);

} // namespace queen::actors::diagnostics
