// Gives a client that repeats a pop the batch of its earlier attempt. Use only
// inside the tenant group's activation.
//
// Each attempt has a lease id of its own, so a name never revives an old lease.
// The entry that grants a lease records it under the pop's name. The node of a
// lost attempt releases that lease, at any later time and through any leader.
// So a repeat first records the lease under its own id, and such a lease is not
// released.

#pragma once

#include "actors/tenant_group/lease_renewal.hpp"
#include "actors/tenant_group/pop_router.hpp"

namespace queen::actors {

class named_pops {
public:
  named_pops(tenant_group_actor::pointer self,
             const lease_renewal::dependencies& parts, pop_router& router,
             leader_log& log)
    : self_(self), parts_(parts), router_(router), log_(log),
      locks_(parts.locks) {}

  /// Passes the pop to the router, unless it is a repeat.
  void serve(const pop_ptr& pop, domain::reply_to client,
             std::vector<released_partition> released = {},
             sync_hold_ptr hold = nullptr);
  /// For an attempt that its node has resent: the batch that it has leased, or
  /// a reply without one if its client has moved on. None: it must be served.
  std::optional<domain::reply> reply_to_resent(const domain::pop& pop) const;
  /// Delivers that reply. The failover has used up part of its lease, so a
  /// named pop's lease is renewed first.
  void deliver_again(const domain::pop& pop, domain::reply stored,
                     domain::reply_to client);
  /// Ends a pop that waits for another attempt. Returns false if there is none
  /// with this id.
  bool cancel(const domain::uuid& request_id);
  /// Whether a repeat has taken the lease over. The caller must have drained
  /// the lease's id in the locks, and pin it while it releases the lease.
  bool is_taken_over(const domain::uuid& lease) const;

private:
  struct waiting_pop {
    pop_ptr command;
    domain::reply_to client;
  };
  struct running_pop {
    domain::uuid request_id;
    domain::attempt_stamp attempt;
  };

  /// The attempt that is being served under the pop's name, or null.
  const running_pop* find_running(const domain::pop& pop) const;
  bool precedes_running(const domain::pop& pop) const;
  std::optional<domain::reply> find_record(const domain::uuid& key) const;
  void wait_for(const lock_key& key, waiting_pop pop);
  void take_over(const domain::pop& earlier, domain::reply_to client);
  void set_running(const domain::pop& pop);

  tenant_group_actor::pointer self_;
  lease_renewal::dependencies parts_;
  pop_router& router_;
  leader_log& log_;
  row_locks& locks_;
  std::map<domain::uuid, waiting_pop> waiting_; // by request id
  std::map<domain::uuid, running_pop> running_; // by name
  size_t prune_at_ = 0;
};

} // namespace queen::actors
