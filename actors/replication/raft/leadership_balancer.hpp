// Decides when a leader transfers its leadership. A leader whose disk is full
// or slow hands over to a fit voter. Otherwise each Raft group prefers one of
// its voters, so that with as many groups as nodes every node leads one.
// Transfers pause writes, so those that fail or are undone are retried with
// exponential backoff. Pure; part of the Raft actor. Times are Raft ticks.

#pragma once

#include "actors/replication/raft/fitness.hpp"
#include "raft/core.hpp"

#include <optional>
#include <string>

namespace queen::actors {

/// One node's view of a Raft group.
struct leadership_view {
  raft::node_id leader = 0; // 0: not known
  bool leads = false;       // this node, with a committed entry of its term
  raft::members members;
  std::map<raft::node_id, raft::follower_status> followers;
  raft::index_t last_index = 0;
  fitness_table::reports reports;
};

/// `table` may be null: the fitness of all members is then unknown.
leadership_view observe_leadership(const raft::core& core,
                                   const fitness_table* table);

class leadership_balancer {
public:
  /// A leader considers the preferred node at this interval, and not at once:
  /// the node that has just given up leadership may be about to stop.
  static constexpr int64_t interval_ticks = 50;
  /// An unfit leader waits this long, so that it learns whether the same cause
  /// has made the other members unfit.
  static constexpr int64_t unfit_grace_ticks = 20;
  /// The core abandons a transfer after an election timeout.
  static constexpr int64_t transfer_ticks = raft::options{}.election_ticks;
  /// The first and the longest backoff.
  static constexpr int64_t backoff_min_ticks = 100;
  static constexpr int64_t backoff_max_ticks = 6000;
  /// How long a transfer away from a fit node stands, unless that node
  /// restarts.
  static constexpr int64_t manual_hold_ticks = 600;
  /// A node takes over only if it lacks at most this many entries.
  static constexpr raft::index_t lag_max = 1000;

  struct transfer {
    raft::node_id to = 0;
    std::string notice; // for the operator's log; empty if routine
  };

  leadership_balancer(uint32_t group, raft::node_id self)
    : group_(group), self_(self) {}

  void on_elected(int64_t now);
  /// The leader `from` has told this node to take over.
  void on_handed_over(int64_t now, raft::node_id from,
                      const leadership_view& view);
  /// An operator or a shutdown starts a transfer to `to`. Returns the target:
  /// for 0, a fit voter if there is one.
  raft::node_id on_requested(int64_t now, raft::node_id to,
                             const leadership_view& view);
  /// Call at every tick, in any role. Returns the transfer to start.
  std::optional<transfer> tick(int64_t now, const leadership_view& view);
  /// Whether this leader would hand over if it were unfit, or is doing so, and
  /// a majority has the disk space for further writes.
  bool can_hand_over(int64_t now, const leadership_view& view) const;

private:
  /// A delay that doubles while its cause recurs.
  struct backoff {
    int64_t until = 0;
    int64_t ticks = 0;
    uint64_t boot_id = 0; // of the node that caused it

    void extend(int64_t now, uint64_t cause_boot_id);
  };
  /// The latest transfer to this node that the balancer did not make.
  struct handover {
    raft::node_id from = 0;
    backoff delay;
    int64_t manual_until = 0;
  };

  void expire_backoffs(const leadership_view& view);
  raft::node_id preferred(const leadership_view& view) const;
  bool can_take_over(int64_t now, raft::node_id node,
                     const leadership_view& view) const;
  raft::node_id fit_successor(int64_t now, const leadership_view& view) const;
  std::optional<transfer> relieve(int64_t now, const leadership_view& view);
  std::optional<transfer> balance(int64_t now, const leadership_view& view);

  uint32_t group_;
  raft::node_id self_;
  int64_t balance_at_ = 0;
  int64_t relieve_at_ = 0;
  int64_t transfers_until_ = 0;
  std::map<raft::node_id, backoff>
    attempts_; // until the target is seen to lead
  handover handover_;
};

} // namespace queen::actors
