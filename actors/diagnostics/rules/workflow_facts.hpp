// The runs of a workflow that need attention, for alerts and metrics. They are
// found through the index, dead letters and late messages that
// docs/api/workflows.md describes, so the cost does not grow with the number of
// healthy runs.

#pragma once

#include "actors/domain/rows.hpp"
#include "persistence/store/store.hpp"

namespace queen::actors::queries {
class queue_view;
}

namespace queen::actors::diagnostics {

/// The runs in one state. All but `count` describe the one that entered it
/// first.
struct run_summary {
  uint64_t count = 0;
  domain::time_us since = 0;
  std::string id = {}, error = {};
  std::string retryable_id = {}; // any of the runs that `retry` accepts
};

struct workflow_facts {
  std::string name;
  run_summary blocked = {};
  run_summary stalled = {}; // not ended, and with a dead letter
  run_summary failed = {};  // in the last 24 hours
  run_summary overdue = {}; // a message has waited five minutes for a worker
  run_summary unsupported = {}; // the same, because all workers are too old
  std::string blocked_uid = {}; // of the run `blocked.id`
  run_summary lost_timer = {};  // waits for a timer that was deleted
  std::string lost_timer_uid = {};
  run_summary unknown_signal = {};           // such a signal is a dead letter
  domain::partition_id signal_partition = 0; // of that dead letter
  std::string signal_transaction_id = {};
  run_summary failed_earlier = {};
  bool complete = true; // false if a row limit was reached
};

/// None if the queue is not that of a workflow.
std::optional<workflow_facts> read_workflow(const persistence::store& store,
                                            domain::time_us now,
                                            const domain::queue_record& queue,
                                            const queries::queue_view& view);

} // namespace queen::actors::diagnostics
