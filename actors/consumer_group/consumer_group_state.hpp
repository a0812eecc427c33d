// The state of one (queue, consumer group): which partitions may have messages,
// oldest first, and which pops wait for them. Its entries are only hints: a
// claim asks the lease, so a wrong hint costs one claim. Beyond
// `candidates_max` the newest hints are dropped and later found again by a scan
// of the store. With a flow policy, a flow_control chooses among them.

#pragma once

#include "actors/consumer_group/candidate_index.hpp"
#include "actors/consumer_group/candidate_scan.hpp"
#include "actors/consumer_group/flow_startup.hpp"
#include "actors/domain/commands.hpp"
#include "actors/domain/effects.hpp"
#include "actors/flow/flow_control.hpp"

#include <map>
#include <memory>
#include <set>
#include <string>
#include <variant>
#include <vector>

namespace queen::actors {

// -- actions for the actor ----------------------------------------------------

/// Consecutive ones of a ticket form a round, and have the same limits.
struct start_claim {
  ticket_id ticket;
  domain::partition_id partition;
  uint32_t batch;
  uint64_t bytes; // of their payloads; one message may be larger
  bool is_last_batch = false;
};
/// Propose the ticket's granted claims; reply when the entry is applied.
struct commit_claims {
  ticket_id ticket;
};
/// Nothing to deliver: 204.
struct reply_empty {
  ticket_id ticket;
};
/// Read partitions of the queue from scan_from() on and report them.
struct scan_partitions {};
/// Read the slice that `next_key_scan` names, or the next one of the leases.
struct scan_for_flow {};
/// Ask the partition's lease whether it has expired.
struct probe_lease {
  domain::partition_id partition;
};
using group_action = std::variant<start_claim, commit_claims, reply_empty,
                                  scan_partitions, scan_for_flow, probe_lease>;

/// A lease's decision on a claim.
struct claim_outcome {
  bool granted = false;
  uint32_t messages = 0;
  uint64_t bytes = 0;
  // If declined: when to retry; 0: after the next push.
  domain::time_us retry_at = 0;
  // The lease is reserved by an in-flight transaction.
  bool busy = false;
  // The filter accepted nothing. The reply's effects move the cursor ahead.
  bool skipped = false;
  // No batch was read, although messages may be deliverable: claim again.
  bool failed = false;
  // Not granted: the message may be poison, and waits for a pop of its own.
  bool suspect = false;
  // The pop claims no further partitions.
  bool ends_pop = false;
  // Not read, because other claims of its round have filled the pop.
  bool unread = false;
};

class consumer_group_state {
public:
  explicit consumer_group_state(size_t candidates_max = 65536)
    : candidates_max_(candidates_max), scan_(candidates_max) {}

  // -- facts ------------------------------------------------------------------
  void appended(domain::partition_id, domain::offset_t end, domain::time_us at,
                domain::offset_t first = 0);
  void cursor_moved(domain::partition_id, const domain::cursor_record&,
                    domain::time_us now);
  /// A granted claim was never logged, so the partition is claimable again.
  void rolled_back(domain::partition_id id, domain::time_us now);
  /// A step that has not applied yet ends the partition's lease at `cursor`.
  /// Partitions that are not known to be held are ignored. `refilled`: the step
  /// has also pushed to it.
  void released(domain::partition_id, domain::offset_t cursor,
                domain::time_us now, const domain::uuid& lease = {},
                bool refilled = false);
  /// A row of the scan; `cursor` is null when the group has none there. With
  /// `may_defer`, a flow policy may leave it to the scan of its key.
  void scanned(domain::partition_id, domain::offset_t log_start,
               domain::offset_t next, domain::time_us last_at,
               const domain::cursor_record* cursor, domain::time_us now,
               bool may_defer = false, domain::time_us held_until = 0);
  domain::partition_id scan_from() const { return scan_.from(); }
  /// The scan read up to before `next_from`; `done` when the queue has no
  /// further partition.
  void scan_ended(domain::partition_id next_from, bool done,
                  domain::time_us now = 0);
  /// The queue has been created and may already have partitions.
  void start_scan() { scan_.restart(); }
  void removed(domain::partition_id id) { forget(id); }
  /// Drops the candidates, and finds them again.
  void rescan();
  /// The queue does not exist, or was deleted. Pops of one partition wait for
  /// its name from now on.
  void forget_all();
  /// The queue's options have changed, so delayed partitions may be ready.
  void end_delays(domain::time_us now);

  /// In an unordered queue, each claim yields one message.
  void set_unordered(bool unordered) { unordered_ = unordered; }

  // -- flow policy ------------------------------------------------------------
  /// Nothing is claimed until `leases_counted`, and until the claims of the
  /// `busy` pops have ended, because their leases are not counted yet.
  void start_flow(std::unique_ptr<flow_control> flow, std::set<ticket_id> busy);
  void change_flow(const domain::flow_policy& policy, domain::time_us now);
  void end_flow();
  /// Null without a policy.
  flow_control* flow() const { return flow_.get(); }
  bool counts_leases() const {
    return flow_startup_.current() == flow_startup::stage::counting_leases;
  }
  void leases_counted() { flow_startup_.on_leases_counted(); }
  /// Call after the slice that `scan_for_flow` asked for.
  void flow_scan_ended();
  /// Whether the flow_control has all facts for a report.
  bool flow_is_settled() const;
  /// The limit that holds back a waiting pop; `ready` if none does.
  domain::hold_reason throttled_by() const;

  // -- pops -------------------------------------------------------------------
  void open(ticket_id id, pop_limits limits) {
    pops_.add(id, std::move(limits));
  }
  /// The names of partitions that pops wait for and that do not exist yet.
  std::vector<std::string> unknown() const { return pops_.unknown_names(); }
  bool awaits(const std::string& name) const { return pops_.awaits(name); }
  bool is_named(const std::string& name) const { return pops_.is_named(name); }
  /// The partition with this name now exists, perhaps after an earlier one was
  /// removed.
  void found(const std::string& name, domain::partition_id id) {
    pops_.bind(name, id);
  }
  /// Call in the order of the claims. Returns false for a grant that the pop
  /// has no room for, which the caller must roll back.
  bool claimed(ticket_id, domain::partition_id, const claim_outcome&,
               domain::time_us now);
  /// One of its skips has applied. Until then, a pop does not end empty.
  void skip_applied(ticket_id);
  /// Removes the ticket. Returns false if it has claims in flight or granted,
  /// which the caller must roll back.
  bool cancel(ticket_id);
  void close(ticket_id);
  /// Whether the pop waits for a candidate and has no claim.
  bool is_parked(ticket_id id) const { return pops_.is_parked(id); }
  /// A paused group starts no claims.
  void pause(bool enabled);

  /// Everything that can be started now. Deterministic.
  std::vector<group_action> next(domain::time_us now);
  /// The time of the last `next`.
  domain::time_us decided_at() const { return now_; }
  /// When next() may have more to do without a new fact; 0: never.
  domain::time_us next_wakeup() const;

  /// Whether a label group is waiting for candidates.
  void watch(bool enabled) { watched_ = enabled; }
  /// All partitions have been scanned; applied entries report the rest.
  bool scan_complete() const { return !may_find_more() && !scanning_; }
  domain::time_us first_candidate() const {
    return hints_.ready().empty() ? 0 : hints_.ready().begin()->first;
  }

  /// Whether there is a hint for the partition, so that its rows need not be
  /// read.
  bool knows(domain::partition_id id) const { return hints_.contains(id); }
  bool idle() const { return pops_.size() == 0; }
  /// Whether a message pushed now would be claimed at once.
  bool waits() const { return !paused_ && pops_.any_seeking(); }
  /// The partitions that a pop could claim now, or 0 if it could claim none.
  size_t candidates() const;
  /// The deliverable partitions in memory, whatever holds them back.
  size_t known_candidates() const { return hints_.ready().size(); }
  size_t parked() const { return pops_.size(); }

private:
  using status = candidate_index::status;
  using hint = candidate_index::hint;
  using phase = waiting_pops::phase;
  using ticket = waiting_pops::ticket;
  struct candidate {
    domain::partition_id partition = 0;
    uint32_t messages_max = UINT32_MAX;
  };

  void set(domain::partition_id, hint&, status, domain::time_us at);
  void forget(domain::partition_id);
  void shed();
  void release_due(domain::time_us now);
  bool defers(domain::partition_id);
  bool is_ready(domain::partition_id id) const {
    return hints_.has(id, status::ready);
  }
  bool flow_is_starting() const;
  bool may_find_more() const;
  std::optional<candidate> pick_any(bool leases) const;
  std::optional<candidate> pick(const ticket&) const;
  void begin_claim(ticket_id, ticket&, const candidate&,
                   std::vector<group_action>&);
  size_t round_size(const ticket&) const;
  bool is_exhausted(ticket_id, ticket&);
  void evaluate(ticket_id, domain::time_us now, std::vector<group_action>&);
  void serve_seekers(domain::time_us now, std::vector<group_action>&);
  bool wants_scan() const;

  size_t candidates_max_;
  candidate_index hints_;
  waiting_pops pops_;
  candidate_scan scan_;
  domain::time_us now_ = 0; // of the last call of next()
  bool scanning_ = false;
  bool watched_ = false;
  bool paused_ = false;
  bool unordered_ = false;

  std::unique_ptr<flow_control> flow_;
  flow_startup flow_startup_;
  bool scanning_for_flow_ = false;
};

} // namespace queen::actors
