// Finds data that has outlived its lifetime: messages and dead letters past
// their queue's retention, idle partitions, expired rows and abandoned leases.
// It scans the time indexes that apply maintains, a bounded amount per step,
// and returns the effects that delete the data. Reads only committed state. See
// docs/design/storage.md.

#pragma once

#include "actors/domain/applied_entry.hpp"
#include "actors/janitor/message_times.hpp"

#include <map>

namespace queen::actors {

/// Maximum ages of a queue's messages; 0 means unlimited.
struct retention_policy {
  domain::time_us max_age = 0;      // delivered or not
  domain::time_us consumed_age = 0; // once consumed by every group
  domain::time_us dedup_window = 0; // their rows are kept at least this long
  /// A job's `consumed_age` counts from its end, unless space is short.
  bool keeps_finished_jobs = true;

  bool operator==(const retention_policy&) const = default;

  /// The age at which a message may first be deleted; 0 means never.
  domain::time_us shortest_age() const;
};
retention_policy retention_of(const domain::queue_options& options);
/// The age at which a dead letter is deleted; 0 means never.
domain::time_us dead_letter_max_age(const domain::queue_options& options);

/// A consumer group's position in the partition being examined.
struct group_progress {
  std::string name;
  std::optional<domain::group_record> subscription;
  std::optional<domain::cursor_record> cursor;
};

/// No group needs a message below this offset.
domain::offset_t consumed_by_all(const std::vector<group_progress>& groups,
                                 const domain::partition_row& row,
                                 const block_reader& blocks);
/// Rows from here on must stay, because their messages may become dead letters.
domain::offset_t first_leased(const std::vector<group_progress>& groups,
                              domain::time_us now);

class janitor_state {
public:
  /// When nothing is due, steps are `interval` apart.
  janitor_state(const persistence::store& store, domain::time_us interval,
                domain::time_us now, uint32_t partitions_per_step = 128,
                uint32_t rows_per_step = 1024);

  /// Tracks queues that were written or erased, or have new idle partitions.
  void applied(const applied_entry& entry, domain::time_us now);

  /// While the disk is full, every queue is treated as if it were full.
  void set_disk_full(bool full) { disk_full_ = full; }
  /// While retention is held, no queue loses messages or partitions.
  void set_retention_held(bool held) { retention_held_ = held; }

  /// The effects to propose now, if any. Do not call again until they are
  /// applied.
  std::vector<domain::effect> step(domain::time_us now);
  /// Precondition: the last step has trimmed the queue, or erased dead letters
  /// of it.
  const domain::queue_record& record_of(domain::queue_id id) const {
    return queues_.at(id).record;
  }
  /// Some trims of the queue were shortened, so their partitions are still due.
  void scan_again(domain::queue_id id);
  /// Other work waits for the next step.
  void step_soon(domain::time_us now);
  domain::time_us next_step() const { return next_step_; }
  /// The number of queues with retention.
  size_t queues() const { return queues_.size(); }

private:
  /// A pass over the partitions whose next visit is not due yet. That visit was
  /// planned with earlier options and cursors, so their rows may be erasable.
  struct review {
    bool running = false;
    std::string from = {}; // where it resumes
    int64_t steps = 0;     // that it has taken
    domain::time_us next_at = 0;
  };
  struct queue {
    domain::queue_record record;
    retention_policy policy;
    domain::time_us next_scan = 0;
    bool unordered = false;
    bool needs_accounts = false;  // by its options
    domain::time_us idle_age = 0; // 0: partitions are not removed
    domain::time_us next_idle_scan = 0;
    // Of the pass of `scan_hidden`: where it resumes, and when the next is due.
    std::string hidden_from = {};
    domain::time_us next_hidden_scan = INT64_MAX;
    uint64_t bytes_max = 0; // 0: no size limit
    review pass = {};
    domain::time_us next_dead_letter_scan = 0;
  };
  /// Decides how far to trim a partition, and when to examine it again.
  domain::trim_partition plan_trim(const block_reader& blocks,
                                   message_times& times,
                                   const domain::partition_row& row,
                                   const retention_policy& policy,
                                   const std::vector<group_progress>& groups,
                                   domain::time_us now) const;
  void configure(const domain::queue_record& record, domain::time_us now,
                 bool changed);
  bool serve_queue(domain::queue_id id, queue& state, domain::time_us now,
                   size_t& budget, std::vector<domain::effect>& out) const;
  bool scan_queue(domain::queue_id id, queue& state, bool counts_bytes,
                  domain::time_us now, size_t& budget,
                  std::vector<domain::effect>& out,
                  domain::erase_partitions& removal) const;
  bool is_short_of_space(const queue& state,
                         const domain::queue_accounts& accounts) const;
  bool is_review_due(const queue& state, domain::time_us now) const;
  bool review_queue(domain::queue_id id, queue& state,
                    const domain::queue_accounts& accounts, domain::time_us now,
                    size_t& budget, std::vector<domain::effect>& out) const;
  bool scan_hidden(domain::queue_id id, queue& state, bool counts_bytes,
                   domain::time_us now, size_t& budget,
                   std::vector<domain::effect>& out) const;
  bool scan_dead_letters(domain::queue_id id, queue& state, domain::time_us now,
                         size_t& budget,
                         std::vector<domain::effect>& out) const;
  bool scan_idle(domain::queue_id id, queue& state, domain::time_us now,
                 size_t& budget, std::vector<domain::effect>& out) const;
  std::vector<group_progress> groups_of(const queue& state,
                                        domain::time_us now) const;
  bool expire_rows(domain::time_us now, std::vector<domain::effect>& out) const;
  bool expire_leases(domain::time_us now, std::vector<domain::effect>& out);

  const persistence::store& store_;
  domain::time_us interval_;
  size_t partitions_per_step_;
  uint32_t rows_per_step_;
  std::map<domain::queue_id, queue> queues_; // those that need any work
  domain::queue_id next_queue_ = 0;          // round-robin position
  domain::time_us next_step_;
  bool retention_held_ = false;
  bool disk_full_ = false;
  // Leases have no expiry index, so the whole table is scanned.
  std::string lease_position_;
  domain::time_us next_lease_scan_ = 0;
};

} // namespace queen::actors
