// The state of a node's disk, backups, certificates and repairs. The daemon
// writes it; metrics, diagnostics and the event log read it. Thread-safe.

#pragma once

#include "actors/domain/ids.hpp"
#include "net/metrics/host_stats.hpp"

#include <atomic>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

namespace queen::net {

struct backup_status {
  /// When the newest complete backup started, scheduled or not; 0: none known.
  domain::time_us last_success = 0;
  /// The next scheduled run. It stays in the past until that run has succeeded.
  /// 0: there is no schedule.
  domain::time_us due = 0;
  uint64_t failures = 0;       // of scheduled runs, since the node started
  std::string last_error = {}; // empty after a success
};

struct storage_status {
  std::atomic<unsigned> used_percent{
    0};                                 // of bytes or inodes, whichever is more
  std::atomic<uint64_t> quarantines{0}; // folders of corrupt data
  std::atomic<uint64_t> failed_compactions{0}; // since the node started
};

/// The expiry of each certificate in use, by the setting that names its file.
using certificate_expiries = std::map<std::string, domain::time_us>;

class maintenance_status {
public:
  explicit maintenance_status(std::function<domain::time_us()> clock)
    : clock_(std::move(clock)) {}

  /// The wall clock, or the manual clock if the node has one.
  domain::time_us now() const { return clock_(); }

  backup_status backups() const {
    const std::lock_guard lock{mutex_};
    return backups_;
  }
  void update_backups(const std::function<void(backup_status&)>& update) {
    const std::lock_guard lock{mutex_};
    update(backups_);
  }

  certificate_expiries certificates() const {
    const std::lock_guard lock{mutex_};
    return certificates_;
  }
  void set_certificates(certificate_expiries expiries) {
    const std::lock_guard lock{mutex_};
    certificates_ = std::move(expiries);
  }

  disk_usage disk() const {
    const std::lock_guard lock{mutex_};
    return disk_;
  }
  void set_disk(disk_usage measured) {
    const std::lock_guard lock{mutex_};
    disk_ = measured;
  }

  /// `quarantine` is the directory that holds the corrupt data.
  void report_repair(std::string quarantine) {
    const std::lock_guard lock{mutex_};
    repair_ = std::move(quarantine);
  }
  /// Returns each reported repair once.
  std::optional<std::string> take_repair() {
    const std::lock_guard lock{mutex_};
    return std::exchange(repair_, std::nullopt);
  }

  storage_status storage;

private:
  const std::function<domain::time_us()> clock_;
  mutable std::mutex mutex_;
  backup_status backups_;
  certificate_expiries certificates_;
  disk_usage disk_;
  std::optional<std::string> repair_;
};

} // namespace queen::net
