// What a lease actor knows about its partition and its consumer group.
// lease_votes.hpp and lease_claims.hpp decide from it, and send nothing. Use
// only inside the lease's activation.

#pragma once

#include "actors/lease/batch_lookup.hpp"
#include "actors/lease/batch_selector.hpp"
#include "actors/lease/job_decisions.hpp"
#include "actors/lease/lease_actor.hpp"
#include "actors/runtime/inspection_fields.hpp"

#include <span>

namespace queen::actors {

struct partition_lease {
  /// Reads the stored cursor. `group` must outlive this object.
  partition_lease(const group_context& group, lease_identity&& names);
  partition_lease(const partition_lease&) = delete;
  partition_lease& operator=(const partition_lease&) = delete;

  /// Takes its cursor from an entry that is proposed, but has not applied.
  void fold(std::span<const domain::effect> own_effects);
  void on_applied(const applied_entry& entry);
  /// Exempts the lease from the delivery limit if a stall of the broker may
  /// have kept its worker from renewing it. Call before every claim is decided.
  void account_for_stalls();
  bool is_leased() const { return state.row() && !state.row()->lease_id.nil(); }

  /// Adds its time to the cursor of an extension.
  void record_renewal(domain::time_us now,
                      std::vector<domain::effect>& effects) const;
  /// Adds to a job's cursor how the job ended.
  void record_end(const job_outcome& outcome,
                  std::vector<domain::effect>& effects) const;
  void show(inspection_fields& out) const;

  const group_context& context;
  lease_identity identity;
  stored_blocks stored;
  lease_state state;
  lease_batch batch;
  batch_selector selector;
  bool is_job = false; // its queue is unordered

private:
  bool may_have_delayed_renewal() const;
  void drop_finished_batch();

  int64_t known_stall_us_ = stall_detector::never; // its end, in steady time
};

} // namespace queen::actors
