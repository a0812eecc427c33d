#include "net/daemon/backup_scheduler.hpp"

#include "actors/node/backup/backup_actor.hpp"
#include "persistence/backup/location.hpp"
#include "persistence/directory_format.hpp"
#include "persistence/disk/posix_reader.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

namespace queen::net {

static std::vector<uint64_t> applied_indexes(const actors::node& node) {
  std::vector<uint64_t> applied;
  for (uint32_t group = 0; group < node.groups(); ++group)
    applied.push_back(node.status(group).applied.load());
  return applied;
}

result<std::string> check_backup_location(const backup_schedule& schedule,
                                          const config::settings& settings) {
  const std::string prefix = "QUEEN_BACKUP_DIR: ";
  if (auto allowed = persistence::check_backup_directory(schedule.directory(),
                                                         settings.directory);
      !allowed)
    return error{errc::bad_setting, prefix + allowed.reason().detail};
  const auto warning = persistence::location_warning(schedule.directory());
  return warning.empty() ? warning : prefix + warning;
}

backup_scheduler::backup_scheduler(backup_schedule schedule,
                                   const config::settings& settings,
                                   const actors::node& node,
                                   persistence::disk& disk,
                                   std::shared_ptr<maintenance_status> status)
  : schedule_(std::move(schedule)), data_directory_(settings.directory),
    disk_high_percent_(static_cast<unsigned>(settings.disk_high_percent)),
    status_(std::move(status)), folder_(schedule_, disk, data_directory_),
    next_attempt_(schedule_.next_after(status_->now())) {
  auto read = read_directory(disk);
  if (const auto resumed = resume_schedule(node); !resumed)
    read = resumed;
  // An unusable backup disk must not keep the node from serving.
  if (!read)
    spdlog::warn("QUEEN_BACKUP_DIR: {}", read.reason().detail);
  status_->update_backups([&](backup_status& state) {
    state.due = next_attempt_;
    if (!read)
      state.last_error = read.reason().detail;
  });
}

result<void> backup_scheduler::read_directory(persistence::disk& disk) {
  persistence::directory_format format{disk, data_directory_};
  TRY(format.load());
  auto removed = folder_.remove_incomplete(format.cluster());
  const auto& backups = boot_catalog_.emplace(TRY(folder_.list()));
  resume_after(TRY(folder_.own(backups, format.cluster())));
  return removed;
}

result<void> backup_scheduler::resume_schedule(const actors::node& node) {
  const auto recorded = TRY(folder_.schedule_time());
  if (recorded) {
    next_attempt_ = std::min(
      next_attempt_, schedule_.next_after(std::min(*recorded, status_->now())));
    return {};
  }
  // Only now: by a later boot, a new history may have passed a lost one.
  std::vector<uint64_t> indexes(node.groups());
  for (uint32_t group = 0; group < node.groups(); ++group)
    indexes[group] = node.last_at_boot(group);
  if (boot_catalog_)
    TRY(folder_.adopt_unrecorded(*boot_catalog_, indexes));
  return folder_.record_schedule_time(status_->now());
}

// Only a node that has caught up knows its cluster and the end of its history.
result<void> backup_scheduler::review_boot_catalog(const actors::node& node) {
  const auto backups = std::exchange(boot_catalog_, std::nullopt)
                         .value_or(backup_folder::catalog{});
  const auto cluster = TRY(actors::cluster_name(*node.rows(0)));
  TRY(folder_.keep_lost_history(backups, cluster, applied_indexes(node)));
  resume_after(TRY(folder_.own(backups, cluster)));
  return folder_.report_foreign(backups, cluster);
}

void backup_scheduler::resume_after(const backup_folder::catalog& own) {
  const auto last = schedule_.last_success(own, status_->now());
  if (last != 0)
    next_attempt_ = std::min(next_attempt_, schedule_.next_after(last));
  status_->update_backups([&](backup_status& state) {
    state.last_success = std::max(state.last_success, last);
    state.due = next_attempt_;
  });
}

// A clock that was ahead has left times that it will not reach for long.
void backup_scheduler::follow_clock(domain::time_us now) {
  const auto previous = std::exchange(last_poll_, now);
  const auto next_run = schedule_.next_after(now);
  next_attempt_ = std::min(next_attempt_, next_run);
  status_->update_backups([&](backup_status& state) {
    state.due = std::min(state.due, next_run);
    if (state.last_success > now) // It keeps the age that it had.
      state.last_success =
        now - std::max<int64_t>(0, previous - state.last_success);
  });
}

void backup_scheduler::poll(actors::node& node) {
  if (running_)
    return;
  if (boot_catalog_ && !boot_catalog_->empty()) {
    running_ = true;
    review_ = std::async(std::launch::async, [this, &node] {
      if (const auto reviewed = review_boot_catalog(node); !reviewed)
        spdlog::warn("QUEEN_BACKUP_DIR: {}", reviewed.reason().detail);
      running_ = false;
    });
    return;
  }
  const auto now = status_->now();
  follow_clock(now);
  if (now < next_attempt_)
    return;
  running_ = true;
  claimed_.clear();
  actors::backup_request request;
  request.destination = schedule_.directory();
  request.prepare = [self = shared_from_this(), store = node.rows(0),
                     applied = applied_indexes(node),
                     now] { return self->prepare(*store, applied, now); };
  request.free_space = [percent =
                          disk_high_percent_](const std::string& target) {
    return persistence::free_space_below(target, percent);
  };
  request.may_complete = [self = shared_from_this()](const auto&) {
    if (const auto recorded = self->folder_.record_written(self->claimed_);
        !recorded)
      spdlog::warn("cannot record the backup, so it is never pruned: {}",
                   recorded.reason().detail);
    return true;
  };
  request.on_done = [self = shared_from_this(),
                     now](const result<actors::backup_report>& outcome) {
    if (outcome)
      self->on_complete(now);
    else
      self->on_failure(outcome.reason());
    self->running_ = false;
  };
  node.back_up(std::move(request));
}

result<std::string>
backup_scheduler::prepare(const persistence::store& first_store,
                          const std::vector<uint64_t>& applied,
                          domain::time_us started) {
  TRY(persistence::check_backup_directory(schedule_.directory(),
                                          data_directory_));
  const auto cluster = TRY(actors::cluster_name(first_store));
  // The remains may be why the new backup would not fit.
  if (const auto removed = folder_.remove_incomplete(cluster); !removed)
    spdlog::warn("cannot remove an incomplete backup: {}",
                 removed.reason().detail);
  if (const auto pruned = folder_.prune_excess(cluster, applied); !pruned)
    spdlog::warn("cannot remove an expired backup: {}", pruned.reason().detail);
  claimed_ = TRY(folder_.claim(started, cluster));
  return folder_.path_of(claimed_);
}

void backup_scheduler::on_complete(domain::time_us started) {
  const auto pruned = folder_.prune(claimed_);
  if (!pruned && pruned.reason().code == errc::damaged)
    return on_failure(pruned.reason());
  if (!pruned)
    spdlog::warn("cannot remove an expired backup: {}", pruned.reason().detail);
  if (const auto recorded = folder_.record_schedule_time(started); !recorded)
    spdlog::warn("cannot record the backup's time: {}",
                 recorded.reason().detail);
  consecutive_failures_ = 0;
  // Runs that fell into this one are skipped.
  next_attempt_ = schedule_.next_after(std::max(started, status_->now()));
  status_->update_backups([&](backup_status& state) {
    state.last_success = started;
    state.due = next_attempt_;
    state.last_error.clear();
  });
}

void backup_scheduler::on_failure(const error& failure) {
  if (!claimed_.empty())
    folder_.release(claimed_);
  const auto now = status_->now();
  next_attempt_ =
    std::min(now + backup_schedule::retry_delay_us(++consecutive_failures_),
             schedule_.next_after(now));
  if (failure.code == errc::shutting_down)
    return;
  spdlog::warn("the scheduled backup failed and is retried at {}: {}",
               domain::to_iso(next_attempt_), failure.detail);
  status_->update_backups([&](backup_status& state) {
    ++state.failures;
    state.last_error = failure.detail;
  });
}

} // namespace queen::net
