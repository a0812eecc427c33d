// Copies a node's committed entries from its log into the archive's directory,
// and decides when a base is due. It reads the log's files on its own thread,
// so no write waits for it. While the directory fails, the log is released as
// usual; entries that are gone by the time it works again are a gap.

#pragma once

#include "actors/node/archive/archive_settings.hpp"
#include "actors/node/backup/backup_actor.hpp"
#include "actors/replication/raft/raft_view.hpp"
#include "persistence/archive/archive_progress.hpp"
#include "persistence/archive/archive_spool.hpp"
#include "persistence/log/log.hpp"

#include <atomic>
#include <mutex>

namespace queen::actors {

struct archiver_wiring {
  struct group {
    std::shared_ptr<const group_status> status;
    std::shared_ptr<const persistence::store> store;
    raft::index_t last_at_boot = 0; // in the log or the store
    std::shared_ptr<const raft_counters> counters;
  };
  /// A leader that was heard within this time has missed no heartbeat.
  int64_t heartbeat_gap_us = 0;
  archive_settings settings;
  environment* env = nullptr;
  persistence::disk* disk = nullptr;
  std::string data_directory;
  raft::node_id self = 1;
  unsigned disk_high_percent = 100;
  std::vector<group> groups;
  /// The id in FORMAT, or nil. A forced recovery changes it before the store's.
  std::function<domain::uuid()> cluster;
  std::shared_ptr<persistence::archive_hold> hold;
  std::function<void()> on_hold_moved;
  std::function<void(const std::string&)> warn;
};

/// A running base holds a reference, so it must be owned by a shared_ptr.
class archiver : public std::enable_shared_from_this<archiver> {
public:
  archiver(archiver_wiring wiring, persistence::entry_reader log);

  /// Does the work that is due, and returns the microseconds until the next
  /// call. Blocks.
  int64_t run();
  /// Writes what is left. Call after the last `run`, once nothing is applied.
  void finish();

  /// From any thread.
  archive_status status() const;
  /// From any thread. A base begins as soon as it can.
  void demand_base();
  /// From any thread. The caller must start the backup.
  std::optional<backup_request> take_due_base();

private:
  /// Returns whether more entries are ready.
  bool run_round(bool writes);
  result<bool> try_round(bool writes);
  result<void> start();
  /// Notices what has been shipped, and whether the directory was replaced.
  result<void> observe_shipping();
  result<void> check_marker();
  void sample_clocks();
  void reset_clock(uint32_t group);
  /// Copies the offsets into `progress_`, unless they differ only by noise.
  void record_clocks();
  persistence::clock_offsets clock_offset(uint32_t group) const;
  /// Whether the group's leader has committed nothing after `archived`.
  bool is_complete(size_t group,
                   const persistence::archive_position& archived) const;
  result<bool> archive_group(uint32_t group);
  result<persistence::archive_file> read_entries(uint32_t group, uint64_t last);
  void record_gap(const std::string& reason);
  /// From any thread.
  bool base_may_complete(const backup_report& base);
  void collect_base();
  result<void> request_base();
  result<void> save_progress();
  void publish(const std::string& failure);
  unsigned disk_percent_max() const;
  domain::time_us now() const;
  /// Like `now`, but it ignores steps back, which would shrink every age.
  domain::time_us age_clock() const;
  domain::time_us on_age_clock(size_t group, uint64_t index,
                               domain::time_us stamp) const;
  void resume_age_clock(int64_t stepped_back_us);
  /// Also true after a boot until the cluster clock is known.
  bool may_have_missed_step() const;
  void check_clock_after_boot();
  domain::time_us cluster_time(size_t group) const;
  /// Empty while the commit indexes of all other groups are current.
  std::optional<domain::time_us> commits_stale_since(size_t group) const;
  // These two need the mutex.
  domain::time_us protected_until() const;
  std::string overdue_base() const;

  const archiver_wiring wiring_;
  const persistence::entry_reader log_;
  const int64_t booted_us_;
  mutable std::atomic<int64_t> age_clock_ahead_us_{INT64_MIN};
  std::atomic<int64_t> ahead_at_boot_us_{0};
  /// How far the cluster clock was ahead in the last boot, whose range of
  /// offsets includes 0. INT64_MAX once this boot's clock has been compared.
  std::atomic<int64_t> recorded_offset_us_{INT64_MAX};
  std::optional<persistence::archive_spool>
    spool_; // once the cluster has an id
  persistence::archive_progress progress_, saved_;
  persistence::shipping_state shipping_, saved_shipping_;
  enum class marker_state : uint8_t { unread, current, lost };
  marker_state marker_ = marker_state::unread;
  /// By group, since its last entry was written.
  std::vector<persistence::clock_offsets> offsets_;
  /// By group: every entry that was applied before this time is written.
  std::vector<domain::time_us> written_until_;
  // On the steady clock.
  int64_t next_round_us_ = 0, next_write_us_ = 0, next_base_us_ = 0;
  bool base_running_ = false, gap_during_base_ = false;
  unsigned base_failures_ = 0;
  std::string base_error_, base_scan_error_;

  struct shared_state {
    archive_status status;
    std::optional<domain::time_us> unshipped_since;
    std::vector<persistence::archive_position> archived;
    std::vector<domain::time_us> written_until;
    /// By group: every entry that was committed before this time is written.
    std::vector<domain::time_us> complete_until;
    persistence::shipping_state shipping;
    domain::time_us base_due_at = INT64_MAX; // of the first that is not shipped
    bool base_demanded = false;
    std::string due_base; // its path
    /// Since when the copied base has waited for log files.
    std::optional<int64_t> base_waiting_since_us;
    std::optional<result<backup_report>> base_outcome;
  };
  mutable std::mutex mutex_;
  shared_state shared_;
};

struct archive_due {};
using archiver_actor = caf::typed_actor<caf::reacts_to<archive_due>>;

/// Calls `run` until the actor exits.
archiver_actor::behavior_type run_archiver(archiver_actor::pointer self,
                                           std::shared_ptr<archiver> work);

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::archive_due)
