// Turns transactions and lease extensions into drafts: finds the participant
// that votes on each operation. Use only inside the tenant group's activation.

#pragma once

#include "actors/tenant_group/lease_index.hpp"
#include "actors/tenant_group/lock_keys.hpp"
#include "actors/tenant_group/queue_admin.hpp"
#include "actors/tenant_group/reused_name_log.hpp"
#include "actors/tenant_group/transaction_launcher.hpp"
#include "actors/timer_wheel/manual_fires.hpp"

#include <map>
#include <set>

namespace queen::actors {

/// The required leases that fence no ack of the transaction. The others need no
/// lookup, because their acks abort the transaction unless they are live.
std::vector<domain::uuid> leases_to_find(const domain::transaction& command);

class transaction_planner {
public:
  struct dependencies {
    tenant_group_actor::pointer self;
    context_ptr context;
    actor_registry& registry;
    queue_admin& queues;
    leader_log& log;
    transaction_launcher& launcher;
    lease_index& leases;
    row_locks& locks;
  };

  /// The planning of one transaction, which may take several slices.
  class progress {
  public:
    /// Lets `pop`, which must outlive the planning, lease the messages that the
    /// transaction pushes to partitions that it acks.
    void set_next_pop(const domain::pop* pop) { next_pop_ = pop; }
    /// Precondition: `plan_slice` has returned true.
    transaction_draft take_draft() { return std::move(draft_); }

  private:
    friend transaction_planner;
    progress(transaction_ptr command, transaction_draft draft)
      : command_(std::move(command)), draft_(std::move(draft)) {}

    bool acks_for_next_pop(domain::partition_id partition) const;

    transaction_ptr command_;
    const domain::pop* next_pop_ = nullptr;
    transaction_draft draft_;
    bool pushes_jobs_ = false;
    uint32_t next_ack_ = 0, next_push_ = 0;
    std::vector<domain::uuid> required_; // leases that are still to be found
    // The slots of the participants found so far.
    std::map<std::pair<domain::partition_id, std::string_view>, uint32_t>
      lease_slots_;
    std::map<std::pair<std::string_view, std::string_view>, uint32_t>
      partition_slots_;
    uint32_t previous_slot_ = 0;         // of the previous item
    std::set<std::string> lease_groups_; // owns names in `lease_slots_`
    std::set<domain::queue_id> created_queues_;
    std::map<domain::queue_id, bool> full_queues_; // of those with a limit
  };

  explicit transaction_planner(dependencies parts) : parts_(std::move(parts)) {}

  /// The key that the transaction must wait for before `begin`, if any.
  std::optional<lock_key> blocking_key(const domain::transaction& command);
  /// Why the transaction must not begin: attempt_superseded or queue_missing.
  /// Precondition: no key blocks it.
  std::optional<error> refusal_of(const domain::transaction& command);
  progress begin(transaction_ptr command, domain::reply_to client);
  /// Adds a bounded number of participants. Returns true when all are found.
  bool plan_slice(progress& state);

  transaction_draft plan_extension(const extend_lease_ptr& command,
                                   domain::reply_to client);

private:
  transaction_ptr extract_events(const domain::transaction& command,
                                 bool fires_timers,
                                 std::vector<domain::effect>& effects) const;
  void add_ack(progress& state, uint32_t item);
  void add_required_lease(progress& state, const domain::uuid& lease);
  void add_push(progress& state, uint32_t item);
  bool repeats_scheduled_job(progress& state, uint32_t item);
  bool is_full(progress& state, const domain::queue_record& queue);
  bool may_have_partition(domain::queue_id queue,
                          const std::string& name) const;
  void count_if_rejected(progress& state,
                         const domain::queue_record& queue) const;
  void add_timers(progress& state);
  void report_reused_names(progress& state) const;
  void finish(progress& state);

  dependencies parts_;
  manual_fires manual_fires_;
  std::shared_ptr<reused_name_log> reused_names_ =
    std::make_shared<reused_name_log>();
};

} // namespace queen::actors
