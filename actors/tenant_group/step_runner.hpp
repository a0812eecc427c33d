// Executes `commit_steps` (docs/design/transactions.md). The steps of a request
// are prepared together and form a series, which one transaction actor decides
// in order. The request's pop follows when the last step is decided. Use only
// inside the tenant group's activation.

#pragma once

#include "actors/tenant_group/key_locks.hpp"
#include "actors/tenant_group/named_pops.hpp"
#include "actors/tenant_group/transaction_planner.hpp"
#include "actors/tenant_group/work_queue.hpp"

namespace queen::actors {

class step_runner {
public:
  struct dependencies {
    tenant_group_actor::pointer self;
    context_ptr context;
    transaction_planner& planner;
    transaction_launcher& launcher;
    named_pops& pops;
    key_locks& keys;
    work_queue& work;
    leader_log& log;
  };

  explicit step_runner(dependencies parts) : parts_(std::move(parts)) {}

  void start(std::shared_ptr<const domain::commit_steps> command,
             domain::reply_to client, bool is_retry);
  void on_decided(series_decided& series);
  /// Skips a pop that still waits for its steps. Returns false if there is none
  /// with this id.
  bool cancel_pop(const domain::uuid& request_id);

private:
  class batch;
  struct waiting_pop {
    pop_ptr command;
    domain::reply_to client;
  };

  dependencies parts_;
  std::map<domain::uuid, waiting_pop> waiting_pops_; // by request id
};

} // namespace queen::actors
