// Copies a node's committed entries from its log into the archive's directory,
// and decides when a base is due. It reads the log's files on its own thread,
// so no write waits for it. While the directory fails, the log is released as
// usual; entries that are gone by the time it works again are a gap.

#pragma once

#include "actors/node/archive/boot_entries.hpp"
#include "persistence/archive/archive_spool.hpp"
#include "persistence/archive/base_request.hpp"

#include <mutex>

namespace queen::actors {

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
  /// From any thread. A base begins as soon as it can, also after a crash.
  /// Until it is shipped, the bucket counts as empty. Blocks. Errors:
  /// io_failed.
  result<void> demand_base() { return base_request_.record(); }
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
  result<void> check_missing_base();
  /// Whether a base has begun since the last shipped one.
  bool has_newer_base() const;
  bool are_boot_entries_written() const;
  bool has_waiting_boot_file() const;
  int64_t write_interval_us() const;
  void reset_clock(uint32_t group);
  /// Whether this node knows of no commit after `archived`.
  bool is_complete(size_t group,
                   const persistence::archive_position& archived) const;
  /// The time until which the group has committed nothing after `archived`, or
  /// 0 if that is unknown. `time` is the age clock before the call.
  domain::time_us complete_until(size_t group,
                                 const persistence::archive_position& archived,
                                 domain::time_us time) const;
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
  /// Reports no write as protected until a new base has been shipped.
  void distrust_shipped_files();
  result<void> accept_base_request();
  // These two need the mutex.
  domain::time_us protected_until() const;
  std::string overdue_base() const;

  const archiver_wiring wiring_;
  const persistence::entry_reader log_;
  const int64_t booted_us_;
  archive_clock clock_{wiring_};
  const domain::time_us booted_at_ = clock_.age_clock();
  boot_entries boot_entries_{wiring_, clock_};
  persistence::base_request base_request_{*wiring_.disk,
                                          wiring_.data_directory};
  std::optional<persistence::archive_spool>
    spool_; // once the cluster has an id
  persistence::archive_progress progress_, saved_;
  persistence::shipping_state shipping_, saved_shipping_;
  enum class marker_state : uint8_t { unread, current, lost };
  marker_state marker_ = marker_state::unread;
  /// By group: every entry that was applied before this time is written.
  std::vector<domain::time_us> written_until_;
  // On the steady clock.
  int64_t next_round_us_ = 0, next_write_us_ = 0, next_base_us_ = 0;
  bool base_running_ = false, gap_during_base_ = false;
  domain::time_us next_replacement_at_ = 0; // of a missing base
  unsigned base_failures_ = 0;
  std::string base_error_, base_scan_error_;

  struct shared_state {
    archive_status status;
    bool are_boot_entries_shipped = false;
    std::optional<domain::time_us> unshipped_since;
    std::vector<persistence::archive_position> archived;
    std::vector<domain::time_us> written_until;
    /// By group: every entry that was committed before this time is written.
    std::vector<domain::time_us> complete_until;
    persistence::shipping_state shipping;
    domain::time_us base_due_at = INT64_MAX; // of the first that is not shipped
    std::string due_base;                    // its path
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
