// Decides which pop of one (queue, consumer group) claims which partition, and
// when a pop commits or ends empty. The oldest pop gets the oldest candidate,
// unless a flow policy chooses. Pure.

#pragma once

#include "actors/consumer_group/flow_startup.hpp"
#include "actors/domain/commands.hpp"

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
/// Read the next slice of the queue's partitions.
struct scan_partitions {};
/// Read the slice that `next_key_scan` names, or the next one of the leases.
struct scan_for_flow {};
/// Ask the partition's lease whether it has expired.
struct probe_lease {
  domain::partition_id partition;
};
using group_action = std::variant<start_claim, commit_claims, reply_empty,
                                  scan_partitions, scan_for_flow, probe_lease>;

class consumer_group_state {
public:
  explicit consumer_group_state(size_t candidates_max = 65536)
    : partitions_(pops_, candidates_max) {}
  consumer_group_state(const consumer_group_state&) = delete;
  consumer_group_state& operator=(const consumer_group_state&) = delete;

  candidate_tracker& partitions() { return partitions_; }
  waiting_pops& pops() { return pops_; }
  flow_startup& startup() { return startup_; }
  /// Null without a policy.
  flow_control* flow() const { return startup_.control(); }

  /// The queue does not exist, or was deleted. Pops of one partition wait for
  /// its name from now on.
  void forget_all();
  /// In an unordered queue, each claim yields one message.
  void set_unordered(bool unordered) { unordered_ = unordered; }

  /// The limit that holds back a waiting pop; `ready` if none does.
  domain::hold_reason throttled_by() const;

  // -- pops -------------------------------------------------------------------
  void open(ticket_id id, pop_limits limits) {
    pops_.add(id, std::move(limits));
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
  bool scan_complete() const {
    return !may_find_more() && !partitions_.reads_slice();
  }
  /// Whether a message pushed now would be claimed at once.
  bool waits() const { return !paused_ && pops_.any_seeking(); }
  /// The partitions that a pop could claim now, or 0 if it could claim none.
  size_t candidates() const;

private:
  using phase = waiting_pops::phase;
  using ticket = waiting_pops::ticket;
  struct candidate {
    domain::partition_id partition = 0;
    uint32_t messages_max = UINT32_MAX;
  };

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

  waiting_pops pops_;
  candidate_tracker partitions_;
  flow_startup startup_{partitions_, pops_};
  domain::time_us now_ = 0; // of the last call of next()
  bool watched_ = false;
  bool paused_ = false;
  bool unordered_ = false;
};

} // namespace queen::actors
