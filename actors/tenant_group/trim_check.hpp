// Checks the janitor's trims of one queue against what has been logged since it
// planned them, or is about to be. Use only inside the tenant group's
// activation, while no seek is in flight.

#pragma once

#include "actors/janitor/janitor_state.hpp"
#include "actors/tenant_group/directory.hpp"
#include "actors/tenant_group/row_locks.hpp"

namespace queen::actors {

class trim_check {
public:
  /// `queue` is the planned record, and `assumed` the options that the janitor
  /// has used.
  trim_check(const persistence::store& store, const directory& loaded,
             const row_locks& locks, const domain::queue_record& queue,
             const domain::queue_options& assumed, domain::time_us now);

  domain::queue_id queue() const { return queue_; }
  struct verdict {
    bool shortened = false; // so the partition is due again at once
    bool advances = false;  // it still hides messages or erases rows
  };
  verdict confirm(domain::trim_partition& trim);

private:
  bool may_hide(const domain::trim_partition& trim,
                const domain::partition_row& row,
                const block_reader& blocks) const;
  bool is_busy(domain::partition_id partition, const std::string& group) const;

  const persistence::store& store_;
  const directory& loaded_;
  domain::queue_id queue_;
  retention_policy policy_;
  bool policy_changed_;
  domain::time_us now_;
  bool subscription_in_flight_ = false;
  std::vector<group_progress> groups_; // readers, and those about to be
};

} // namespace queen::actors
