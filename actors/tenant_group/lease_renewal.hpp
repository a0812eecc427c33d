// Renews the lease that the repeat of a named pop has taken over, and replies
// with its batch. The client counts the lease's time from that reply.

#pragma once

#include "actors/tenant_group/transaction_planner.hpp"
#include "actors/tenant_group/work_queue.hpp"

namespace queen::actors {

class lease_renewal : public sliced_task,
                      public std::enable_shared_from_this<lease_renewal> {
public:
  struct dependencies {
    context_ptr context;
    transaction_planner& planner;
    transaction_launcher& launcher;
    row_locks& locks;
    work_queue& work;
  };

  /// `attempt` has the lease's id as its request id.
  lease_renewal(dependencies parts, domain::pop attempt,
                domain::reply_to client)
    : parts_(std::move(parts)), attempt_(std::move(attempt)),
      client_(std::move(client)) {}

  bool run_slice() override;

private:
  bool could_shorten_lease() const;

  dependencies parts_;
  domain::pop attempt_;
  domain::reply_to client_;
};

} // namespace queen::actors
