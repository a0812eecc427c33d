// Takes a node's scheduled backups and removes expired ones. It is polled on
// the first I/O thread; the disk work runs on other threads.

#pragma once

#include "actors/node/node.hpp"
#include "net/daemon/backup_folder.hpp"
#include "net/metrics/maintenance_status.hpp"

#include <atomic>
#include <future>

namespace queen::net {

/// Checks the backup settings against this machine's disks. Returns a warning,
/// or an empty string. Errors: bad_setting.
result<std::string> check_backup_location(const backup_schedule& schedule,
                                          const config::settings& settings);

/// A running backup holds a reference, so it must be owned by a shared_ptr.
class backup_scheduler : public std::enable_shared_from_this<backup_scheduler> {
public:
  /// Reads the backup directory, so that a run that was missed while the node
  /// was down is due at once, and removes this node's incomplete backups.
  backup_scheduler(backup_schedule schedule, const config::settings& settings,
                   const actors::node& node, persistence::disk& disk,
                   std::shared_ptr<maintenance_status> status);

  /// Starts a backup if one is due. Call only while the node is caught up.
  void poll(actors::node& node);

private:
  result<void> read_directory(persistence::disk& disk);
  result<void> resume_schedule(const actors::node& node);
  result<void> review_boot_catalog(const actors::node& node);
  void resume_after(const backup_folder::catalog& own);
  void follow_clock(domain::time_us now);
  result<std::string> prepare(const persistence::store& first_store,
                              const std::vector<uint64_t>& applied,
                              domain::time_us started);
  void on_complete(domain::time_us started);
  void on_failure(const error& failure);

  const backup_schedule schedule_;
  const std::string data_directory_;
  const unsigned disk_high_percent_;
  const std::shared_ptr<maintenance_status> status_;
  // While this is set, the fields below belong to the review or the backup.
  std::atomic<bool> running_{false};
  backup_folder folder_;
  std::optional<backup_folder::catalog> boot_catalog_; // until the first poll
  std::string claimed_; // the name of the running backup, once it has one
  domain::time_us next_attempt_ = 0, last_poll_ = 0;
  unsigned consecutive_failures_ = 0;
  std::future<void> review_; // last, so that it ends first
};

} // namespace queen::net
