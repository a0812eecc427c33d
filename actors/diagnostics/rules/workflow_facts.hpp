// The runs of a workflow that need attention, for alerts and metrics. They are
// found through the index, dead letters and late messages that
// docs/api/workflows.md describes, so the cost does not grow with the number of
// healthy runs.

#pragma once

#include "actors/domain/rows.hpp"
#include "persistence/store/store.hpp"

#include <map>
#include <vector>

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
  std::string uid = {};          // of a blocked run
  bool needs_consent = false;    // it is blocked because of a restore
};

/// The runs in one state, also by the signature of their error.
struct runs_by_error : run_summary {
  std::map<std::string, run_summary> groups = {};
};

struct skipped_schedule {
  std::string name, open_run;
  uint64_t skipped = 0; // consecutive runs
  domain::time_us since = 0;
  bool has_run_ended = false; // since the last skip
};

struct workflow_facts {
  std::string name;
  runs_by_error blocked = {};
  run_summary stalled = {};  // not ended, and with a dead letter
  runs_by_error failed = {}; // in the last 24 hours
  run_summary overdue = {};  // a message has waited five minutes for a worker
  run_summary unsupported = {}; // the same, because all workers are too old
  run_summary lost_timer = {};  // waits for a timer that was deleted
  std::string lost_timer_uid = {};
  run_summary unknown_signal = {};           // such a signal is a dead letter
  domain::partition_id signal_partition = 0; // of that dead letter
  std::string signal_transaction_id = {};
  runs_by_error failed_earlier = {};
  runs_by_error retrying = {}; // a function has been failing for 15 minutes
  run_summary parked = {};     // has waited five minutes for a full worker
  std::vector<skipped_schedule> skipped_schedules = {};
  std::vector<std::string> lost_schedules = {}; // their timers were deleted
  run_summary missed_signal = {}; // the loser of a race may have taken one
  bool has_queue = true;
  bool complete = true; // false if a row limit was reached
};

/// None if the queue is not that of a workflow.
std::optional<workflow_facts> read_workflow(const persistence::store& store,
                                            domain::time_us now,
                                            const domain::queue_record& queue,
                                            const queries::queue_view& view);

/// The timers and schedules that workflows have lost with their queue. It reads
/// at most 10,000 KV namespaces.
std::vector<workflow_facts>
read_workflows_without_queue(const persistence::store& store,
                             domain::time_us now, const domain::uuid& tenant);

} // namespace queen::actors::diagnostics
