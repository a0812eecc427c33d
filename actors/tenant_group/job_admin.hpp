// Executes the commands that change jobs. Each becomes a transaction on which
// the jobs' leases vote, so it is ordered with their claims and acks. Use only
// inside the tenant group's activation.

#pragma once

#include "actors/tenant_group/pop_router.hpp"
#include "actors/tenant_group/work_queue.hpp"

namespace queen::actors {

class job_admin {
public:
  struct dependencies {
    tenant_group_actor::pointer self;
    context_ptr context;
    leader_log& log;
    work_queue& work;
    row_locks& locks;
  };
  explicit job_admin(dependencies parts) : parts_(std::move(parts)) {}

  /// Precondition: its job_locks do not block it.
  void cancel(const domain::cancel_job& command, request received);
  /// Cancels each job on its own, so an error can leave some cancelled.
  void cancel_many(const domain::cancel_jobs& command, request received);
  void retry(const domain::retry_jobs& command, request received);

private:
  /// Submits a command to this leadership, from any thread.
  using submitter = std::function<void(domain::command, domain::reply_to)>;
  submitter make_submitter(const domain::uuid& resend_id,
                           bool is_retry = false) const;
  void run(domain::transaction change, domain::reply_to on_done);

  dependencies parts_;
};

} // namespace queen::actors
