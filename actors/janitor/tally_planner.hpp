// Decides which queues get a tally, and drives the counting of their
// partitions. A small queue gets none: scanning it is cheap, and its writes
// stay cheaper.

#pragma once

#include "actors/domain/applied_entry.hpp"
#include "persistence/store/store.hpp"

#include <set>

namespace queen::actors {

class tally_planner {
public:
  tally_planner(const persistence::store& store, uint64_t partitions_min);

  void applied(const applied_entry& entry);
  /// The effect to propose now, if any. Reads a bounded number of rows.
  std::optional<domain::tally_queue> step();
  bool has_work() const { return !candidates_.empty(); }

private:
  bool needs_counting(domain::queue_id queue, uint64_t& rows_read) const;

  const persistence::store& store_;
  uint64_t partitions_min_;
  std::set<domain::queue_id> candidates_;
  domain::queue_id last_counted_ = 0; // queues take turns
};

} // namespace queen::actors
