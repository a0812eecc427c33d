// Which partitions may have messages for a consumer group, oldest first. Its
// entries are only hints: a claim asks the lease, so a wrong hint costs one
// claim. Beyond `candidates_max` the newest hints are dropped, and a scan of
// the store finds them again. Pure.

#pragma once

#include "actors/consumer_group/candidate_index.hpp"
#include "actors/consumer_group/candidate_scan.hpp"
#include "actors/consumer_group/claim_outcome.hpp"
#include "actors/consumer_group/waiting_pops.hpp"
#include "actors/domain/effects.hpp"
#include "actors/flow/flow_control.hpp"

namespace queen::actors {

class candidate_tracker {
public:
  /// `pops` must outlive this object. Those that a change may serve are marked
  /// for evaluation.
  candidate_tracker(waiting_pops& pops, size_t candidates_max)
    : pops_(pops), candidates_max_(candidates_max), scan_(candidates_max) {}

  // -- facts ------------------------------------------------------------------
  void appended(domain::partition_id id, domain::offset_t end,
                domain::time_us at, domain::offset_t first = 0);
  void cursor_moved(domain::partition_id id,
                    const domain::cursor_record& cursor, domain::time_us now);
  /// A step that has not applied yet ends the partition's lease at `cursor`.
  /// Partitions that are not known to be held are ignored. `refilled`: the step
  /// has also pushed to it.
  void released(domain::partition_id id, domain::offset_t cursor,
                domain::time_us now, const domain::uuid& lease = {},
                bool refilled = false);
  /// The queue's options have changed, so delayed partitions may be ready.
  void end_delays(domain::time_us now);
  /// Leases and delays that have ended by `now` no longer hold their partition.
  void release_due(domain::time_us now);
  void forget(domain::partition_id id);
  /// The queue has no partitions.
  void forget_all();
  /// The policy is told of every candidate from now on. Null: there is none.
  void set_flow(flow_control* flow);
  /// Drops the newest hints, if there are too many.
  void shed();

  // -- claims -----------------------------------------------------------------
  /// Returns whether that many messages are the last known ones.
  bool begin_claim(domain::partition_id id, ticket_id pop, uint32_t messages);
  void end_claim(domain::partition_id id, ticket_id pop, const follow_up& next,
                 domain::time_us now);
  /// A lease that declined a claim has finished the work that was queued.
  void lease_freed(domain::partition_id id, domain::time_us now);
  /// A granted claim was never logged, so the partition is claimable again.
  void rolled_back(domain::partition_id id, domain::time_us now);

  // -- the scan ---------------------------------------------------------------
  /// The store may have candidates that are not known.
  void start_scan() { scan_.restart(); }
  /// Drops the candidates, and finds them again.
  void rescan();
  void begin_slice() { reads_slice_ = true; }
  /// A stored row; `cursor` is null when the group has none there. With
  /// `may_defer`, a flow policy may leave it to the scan of its key.
  void scanned(domain::partition_id id, domain::offset_t log_start,
               domain::offset_t next, domain::time_us last_at,
               const domain::cursor_record* cursor, domain::time_us now,
               bool may_defer = false, domain::time_us held_until = 0);
  /// The slice ended before `next_from`; `done` when the queue has no further
  /// partition.
  void scan_ended(domain::partition_id next_from, bool done,
                  domain::time_us now = 0);
  bool reads_slice() const { return reads_slice_; }
  const candidate_scan& scan() const { return scan_; }
  /// When a scan that waits for time continues; 0: it does not wait.
  domain::time_us scan_paused_until(domain::time_us now) const {
    return scan_.paused_until(ready().size(), now);
  }

  // -- queries ----------------------------------------------------------------
  /// Whether there is a hint for the partition, so that its rows need not be
  /// read.
  bool knows(domain::partition_id id) const { return hints_.contains(id); }
  bool is_ready(domain::partition_id id) const {
    return hints_.has(id, status::ready);
  }
  const candidate_index::by_time& ready() const { return hints_.ready(); }
  /// Since when the oldest candidate has been ready; 0: there is none.
  domain::time_us ready_since() const {
    return ready().empty() ? 0 : ready().begin()->first;
  }
  /// When the next lease or delay ends; 0: there is none.
  domain::time_us next_due() const {
    return hints_.later().empty() ? 0 : hints_.later().begin()->first;
  }

private:
  using status = candidate_index::status;

  void set(domain::partition_id id, candidate_index::hint& hint, status state,
           domain::time_us at);
  bool defers(domain::partition_id id);

  waiting_pops& pops_;
  size_t candidates_max_;
  candidate_index hints_;
  candidate_scan scan_;
  bool reads_slice_ = false;
  flow_control* flow_ = nullptr;
};

} // namespace queen::actors
