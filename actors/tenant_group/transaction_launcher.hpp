// Starts transactions: hands each plan to a transaction actor and sends the
// prepares. Use only inside the tenant group's activation.

#pragma once

#include "actors/protocol/pinned.hpp"
#include "actors/tenant_group/leader_log.hpp"
#include "actors/tenant_group/spawned_actors.hpp"
#include "actors/transaction/transaction_actor.hpp"

namespace queen::actors {

/// A transaction whose participants are being collected.
struct transaction_draft {
  /// Adds a participant that is to vote on `items`. Returns its slot.
  uint32_t add(participant_plan participant, pinned<participant_actor> actor,
               const domain::queue_options& options = {});
  /// Adds a participant that does not exist and so rejects its first item.
  void add_rejection(participant_plan participant, domain::abort_reason reason,
                     std::string error);
  /// Adds a participant that does not exist and reports its push as a
  /// duplicate.
  void add_duplicate(uint32_t item, const domain::uuid& original);
  uint32_t size() const {
    return static_cast<uint32_t>(plan->participants.size());
  }

  struct addressed_prepare {
    participant_actor recipient;
    prepare message;
  };

  std::shared_ptr<transaction_plan> plan;
  std::vector<addressed_prepare> prepares = {};
  std::vector<vote> rejections = {};
  /// Selects the lane of the transaction actor; 0: the tenant group's lane.
  domain::partition_id first_partition = 0;
};

class transaction_launcher {
public:
  transaction_launcher(tenant_group_actor::pointer self, context_ptr context,
                       leader_log& log,
                       std::shared_ptr<recent_transactions> recent);

  transaction_draft new_draft(voted_command command, domain::reply_to client);
  void launch(transaction_draft draft);
  /// Adds the transaction to the series that `coordinator` runs, or starts a
  /// series if it is null. The caller must call `end`.
  void launch_in_series(transaction_draft draft,
                        transaction_actor& coordinator);
  void end(const transaction_actor& coordinator, end_series message);

  const spawned_actors& coordinators() const { return coordinators_; }

private:
  const lane& own_lane() const;
  transaction_actor take_coordinator(domain::partition_id partition);
  void finish_without_votes(transaction_plan& plan);
  void send_prepares(transaction_draft draft,
                     const transaction_actor& coordinator);

  tenant_group_actor::pointer self_;
  context_ptr context_;
  leader_log& log_;
  std::shared_ptr<recent_transactions> recent_;
  std::vector<std::shared_ptr<transaction_pool>> pools_; // by lane
  spawned_actors coordinators_;
  sequence_number last_launched_ = 0;
};

} // namespace queen::actors
