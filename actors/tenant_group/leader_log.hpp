// The tenant group's own access to the Raft log, for commands on which no
// participant votes. Also issues the sequence numbers of one leadership. Use
// only inside the tenant group's activation.

#pragma once

#include "actors/protocol/events.hpp"
#include "actors/tenant_group/tenant_group_actor.hpp"

#include <map>

namespace queen::actors {

class leader_log {
public:
  leader_log(tenant_group_actor::pointer self, context_ptr context,
             domain::time_us event_retention_us)
    : self_(self), context_(std::move(context)),
      event_retention_us_(event_retention_us) {}

  sequence_number next_sequence() { return ++last_sequence_; }

  /// Proposes an entry, and replies when it has applied. The entry raises the
  /// Raft group to `level`, and has the principal of its audit event.
  void append(std::vector<domain::effect> effects, domain::reply_to client,
              domain::reply reply, format_level level = first_level);
  /// The same for an entry that already has its stamp.
  void append_entry(std::shared_ptr<domain::log_entry> entry,
                    domain::reply_to client, domain::reply reply);
  /// Replies when all earlier proposals have applied and leadership is
  /// confirmed. Otherwise a deposed leader could reply from stale state.
  void reply_after_barrier(domain::reply_to client, domain::reply reply);
  void on_applied(sequence_number sequence);

  /// The effect that records `event` with the current time.
  domain::effect record(const domain::uuid& tenant, events::event event) const;
  /// The same for an event that is encoded as a KV operation.
  domain::effect record(const domain::uuid& tenant,
                        const domain::kv_op& event) const;

private:
  struct pending_reply {
    domain::reply_to client;
    domain::reply reply;
  };

  std::shared_ptr<in_flight> await(domain::reply_to client,
                                   domain::reply reply);

  tenant_group_actor::pointer self_;
  context_ptr context_;
  domain::time_us event_retention_us_;
  sequence_number last_sequence_ = 0;
  std::map<sequence_number, pending_reply> pending_;
};

} // namespace queen::actors
