#include "actors/node/archive/archiver.hpp"

#include "actors/domain/entry_header.hpp"
#include "actors/replication/applier/applier_state.hpp"
#include "config/ensure.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

namespace queen::actors {

namespace {

// Shipped files and due bases are noticed within this time.
constexpr int64_t archive_scan_interval_us = 5 * domain::second_us;
// How often the cluster's id, the boot entries and a running base are polled.
constexpr int64_t archive_poll_us = 200'000;
constexpr int64_t base_wait_max_us = 30 * domain::second_us;
constexpr int64_t identity_timeout_us = 30 * domain::second_us;
// The archive may share the data disk, so it stops before clients' writes do.
constexpr unsigned archive_disk_margin_percent = 5;
constexpr size_t archived_entry_overhead_bytes = 40;

result<persistence::archive_position>
applied_position_of(const persistence::store& store) {
  const auto applied = TRY(applier_state::stored_position(store));
  return persistence::archive_position{applied.index, applied.term,
                                       applied.stamp};
}

} // namespace

archiver::archiver(archiver_wiring wiring, persistence::entry_reader log)
  : wiring_(std::move(wiring)), log_(std::move(log)),
    booted_us_(wiring_.env->steady_us()),
    written_until_(wiring_.groups.size(), booted_at_) {
  shared_.complete_until.resize(wiring_.groups.size());
  progress_.archived.resize(wiring_.groups.size());
  publish("");
}

// After a gap, the files that recorded the offsets of the next base's entries
// may be lost, so the offsets stay until that base is complete.
void archiver::reset_clock(uint32_t group) {
  if (!progress_.needs_base)
    clock_.reset_offsets(group);
}

unsigned archiver::disk_percent_max() const {
  return wiring_.disk_high_percent -
         std::min(wiring_.disk_high_percent, archive_disk_margin_percent);
}

// The alert lasts until the boot entries are shipped, and the log's files may
// not have them yet when they apply.
int64_t archiver::write_interval_us() const {
  const auto interval_us = wiring_.settings.interval_us;
  return boot_entries_.are_applied() && !are_boot_entries_written()
           ? std::min(interval_us, archive_scan_interval_us)
           : interval_us;
}

int64_t archiver::run() {
  const auto started_us = wiring_.env->steady_us();
  if (spool_ && !boot_entries_.are_applied()) {
    boot_entries_.poll();
    if (boot_entries_.are_applied())
      next_write_us_ = started_us;
  }
  std::unique_lock lock{mutex_};
  const bool writes =
    started_us >= next_write_us_ || shared_.base_waiting_since_us;
  const bool is_due =
    writes || started_us >= next_round_us_ || shared_.base_outcome;
  lock.unlock();
  if (is_due) {
    if (run_round(writes))
      return 0;
    if (!spool_)
      return archive_poll_us;
    if (writes)
      next_write_us_ = started_us + write_interval_us();
    next_round_us_ =
      std::min(next_write_us_, started_us + archive_scan_interval_us);
  }
  const bool polls = base_running_ || !boot_entries_.are_applied();
  return std::clamp<int64_t>(next_round_us_ - wiring_.env->steady_us(), 0,
                             polls ? archive_poll_us
                                   : archive_scan_interval_us);
}

void archiver::finish() {
  while (run_round(true)) {
  }
}

bool archiver::run_round(bool writes) {
  const auto has_more =
    persistence::catch_read_failure([&] { return try_round(writes); });
  bool moved = false;
  for (uint32_t group = 0; group < wiring_.groups.size(); ++group)
    if (!has_more || spool_)
      moved |= wiring_.hold->set(group, has_more ? saved_.archived[group].index
                                                 : UINT64_MAX);
  if (moved)
    wiring_.on_hold_moved();
  auto failure = has_more ? base_error_ : has_more.reason().detail;
  if (failure.empty())
    failure = base_scan_error_;
  publish(failure);
  return has_more && *has_more;
}

result<bool> archiver::try_round(bool writes) {
  if (!spool_)
    TRY(start());
  if (!spool_)
    return false;
  collect_base();
  clock_.sample_offsets();
  // An unfinished base may be what fills the disk. If it cannot be removed, the
  // second check reports the full disk.
  if (!base_running_ && !spool_->check_capacity())
    std::ignore = spool_->remove_base_remains();
  TRY(observe_shipping());
  TRY(accept_base_request());
  TRY(save_progress());
  TRY(spool_->check_capacity());
  bool has_more = false;
  for (uint32_t group = 0; writes && group < wiring_.groups.size(); ++group)
    has_more |= TRY(archive_group(group));
  TRY(save_progress());
  TRY(request_base());
  return has_more;
}

result<void> archiver::start() {
  // An earlier release could not read the files, and may still be started
  // again. Meanwhile the log keeps the entries.
  if (std::ranges::any_of(wiring_.groups, [](const auto& each) {
        return each.status->level < serving_level;
      }))
    return {};
  const auto id = TRY(cluster_of(*wiring_.groups[0].store));
  if (const auto recorded = wiring_.cluster();
      id.nil() || (!recorded.nil() && recorded != id)) {
    if (wiring_.env->steady_us() < booted_us_ + identity_timeout_us)
      return {};
    return error{errc::cluster_version,
                 "this node has not applied the entry that names its cluster"};
  }
  TRY(base_request_.load());
  persistence::archive_progress fresh;
  fresh.cluster = to_string(id);
  fresh.directory = wiring_.settings.directory;
  for (const auto& source : wiring_.groups) {
    const auto applied = TRY(applied_position_of(*source.store));
    fresh.archived.push_back(applied);
  }
  const auto text =
    TRY(persistence::read_file(*wiring_.disk, wiring_.data_directory,
                               persistence::archive_progress::file_name));
  progress_ = fresh;
  if (text) {
    const auto stored = persistence::decode_archive_progress(*text);
    if (!stored)
      record_gap(stored.reason().detail);
    else if (stored->cluster == fresh.cluster &&
             stored->directory == fresh.directory &&
             stored->archived.size() == fresh.archived.size())
      progress_ = saved_ = *stored;
    if (stored)
      clock_.resume(*stored);
  }
  // The node will write other entries under these indexes, or has to get them
  // from its peers.
  for (size_t group = 0; group < saved_.archived.size(); ++group)
    if (saved_.archived[group].index > wiring_.groups[group].last_at_boot) {
      record_gap(fmt::format(
        "the log of group {} has lost entries that were archived", group));
      progress_.archived[group] = fresh.archived[group];
    }
  spool_.emplace(*wiring_.disk,
                 persistence::archive_spool::options{
                   fresh.directory, fresh.cluster,
                   static_cast<uint32_t>(wiring_.groups.size()), wiring_.self,
                   wiring_.settings.waiting_bytes_max, disk_percent_max(),
                   [env = wiring_.env] { return env->random(); }});
  return {};
}

// -- shipping -----------------------------------------------------------------

result<void> archiver::observe_shipping() {
  TRY(spool_->scan());
  // A failed round would release the log, although its files can be written.
  const auto bases = spool_->scan_bases();
  base_scan_error_ = bases ? "" : bases.reason().detail;
  // After the scans, so that it vouches for the directory that they saw.
  TRY(check_marker());
  // Before a newer base counts as shipped, because the report may void it.
  TRY(check_missing_base());
  if (bases && !progress_.needs_base && !spool_->has_waiting_base() &&
      (has_newer_base() || !shipping_.is_base_missing))
    shipping_ = {std::nullopt, progress_.base_started_at};
  if (shipping_.is_base_missing)
    base_scan_error_ = "the bucket no longer has the base " +
                       spool_->base_name(shipping_.shipped_base_at) +
                       "; check its lifecycle rule, and run `queenctl archive "
                       "base` if no new base follows";
  auto unshipped_since = spool_->pending_since();
  const bool is_boot_waiting = has_waiting_boot_file();
  // The files of the last boot are at least this old, whatever their clock was.
  if (unshipped_since && is_boot_waiting)
    unshipped_since = std::min(*unshipped_since, booted_at_);
  const bool is_boot_shipped = are_boot_entries_written() && !is_boot_waiting;
  const std::lock_guard lock{mutex_};
  shared_.unshipped_since = unshipped_since;
  shared_.are_boot_entries_shipped = is_boot_shipped;
  return {};
}

bool archiver::are_boot_entries_written() const {
  for (uint32_t group = 0; group < wiring_.groups.size(); ++group)
    if (progress_.archived[group].index < boot_entries_.index(group))
      return false;
  return true;
}

bool archiver::has_waiting_boot_file() const {
  for (uint32_t group = 0; group < wiring_.groups.size(); ++group)
    if (spool_->has_waiting_entry(group, boot_entries_.index(group)))
      return true;
  return false;
}

bool archiver::has_newer_base() const {
  return progress_.base_started_at != shipping_.shipped_base_at;
}

// The report counts until another base is shipped, so it is never removed.
result<void> archiver::check_missing_base() {
  const auto base = spool_->base_name(shipping_.shipped_base_at);
  const bool is_missing = TRY(spool_->is_reported_missing(base));
  const bool was_missing = std::exchange(shipping_.is_base_missing, is_missing);
  if (!is_missing)
    return {};
  shipping_.broken_since = 0;
  // A base that began before the report was seen repairs nothing, because the
  // log files that follow it may be lost too. Otherwise there is a limit, so
  // that a bucket that keeps nothing does not cause one base after another.
  if (has_newer_base() ? !was_missing : clock_.now() >= next_replacement_at_) {
    next_replacement_at_ = wiring_.settings.next_base(clock_.now());
    distrust_shipped_files();
  }
  return {};
}

result<void> archiver::check_marker() {
  if (marker_ == marker_state::lost)
    return {};
  const auto stored = spool_->read_marker();
  if (!stored && stored.reason().code != errc::damaged)
    return stored.reason();
  const auto marker = stored ? *stored : std::nullopt;
  const bool is_boot = marker_ == marker_state::unread;
  if (marker && marker->matches(saved_)) {
    marker_ = marker_state::current;
    if (is_boot && progress_ == saved_) {
      shipping_ = saved_shipping_ = marker->shipping;
      if (shipping_.broken_since) // by the last boot's clock
        shipping_.broken_since = 0;
      // A crash has lost the progress that recorded the need for a new base.
      if (marker->current != persistence::spool_marker::digest_of(saved_))
        shipping_.is_base_missing = false;
    }
    return {};
  }
  marker_ = marker_state::lost;
  progress_.needs_base = true;
  // A start on a new volume, or after a version without markers, is routine.
  if (!is_boot || (marker && !saved_.cluster.empty()))
    record_gap(wiring_.settings.directory +
               " or the data directory was replaced or rolled back");
  return {};
}

result<void> archiver::save_progress() {
  using persistence::spool_marker;
  clock_.record_in(progress_);
  if (progress_ == saved_ && shipping_ == saved_shipping_ &&
      marker_ == marker_state::current)
    return {};
  TRY(check_marker());
  spool_marker marker{spool_marker::digest_of(progress_),
                      spool_marker::digest_of(
                        marker_ == marker_state::current ? saved_ : progress_),
                      shipping_, ""};
  if (shipping_.shipped_base_at != 0)
    marker.shipped_base = spool_->base_name(shipping_.shipped_base_at);
  TRY(spool_->write_marker(marker));
  TRY(persistence::replace_file(*wiring_.disk, wiring_.data_directory,
                                persistence::archive_progress::file_name,
                                encode(progress_)));
  saved_ = progress_;
  saved_shipping_ = shipping_;
  marker_ = marker_state::current;
  return {};
}

// -- log files ----------------------------------------------------------------

result<bool> archiver::archive_group(uint32_t group) {
  const auto started_at = clock_.age_clock();
  const auto applied = TRY(applied_position_of(*wiring_.groups[group].store));
  auto& archived = progress_.archived[group];
  const auto skip = [&](const std::string& reason) {
    record_gap(fmt::format("group {} skips from entry {} to {}: {}", group,
                           archived.index, applied.index, reason));
    archived = applied;
    written_until_[group] = started_at;
    return false;
  };
  if (applied.index <= archived.index) {
    if (applied.term > archived.term)
      return skip("the log has lost entries that were archived");
    written_until_[group] = started_at;
    if (is_complete(group, archived))
      reset_clock(group);
    return false;
  }
  // The store can be ahead of the log's files, which then may still have
  // entries that were never committed.
  const auto last = log_.matching_end(group, applied.index, applied.term);
  if (last <= archived.index)
    return false;
  auto contents = read_entries(group, last);
  if (!contents && contents.reason().code == errc::io_failed)
    return contents.reason();
  if (!contents)
    return skip(contents.reason().detail);
  TRY(spool_->write(*contents));
  archived = contents->last();
  if (archived.index == last) {
    written_until_[group] = started_at;
    reset_clock(group);
  }
  return archived.index < last;
}

result<persistence::archive_file> archiver::read_entries(uint32_t group,
                                                         uint64_t last) {
  persistence::archive_file out;
  out.cluster = progress_.cluster;
  out.group = group;
  out.pending_since = written_until_[group];
  out.previous = progress_.archived[group];
  const auto stale_since = clock_.commits_stale_since(group);
  for (const auto& each : wiring_.groups)
    out.commits.push_back(
      std::max(each.status->commit.load(), each.status->leader_commit.load()));
  out.level = persistence::writer_context::level;
  auto& context = out.context.emplace(
    persistence::writer_context{clock_.offsets(group), progress_.archived});
  const auto bytes_max = std::min<uint64_t>(
    wiring_.settings.file_bytes, wiring_.settings.waiting_bytes_max / 2);
  auto position = out.previous;
  for (size_t bytes = 0; position.index < last && bytes < bytes_max;) {
    auto batch = TRY(
      log_.read({group, position.index + 1, last, bytes_max - bytes, true}));
    if (batch.before_term != 0 && batch.before_term != position.term)
      return error{errc::damaged,
                   "the log has lost entries that were archived"};
    for (auto& record : batch.records) {
      ENSURE(record.index == position.index + 1 && record.index <= last);
      position = {record.index, record.term, position.stamp};
      if (record.tag == static_cast<uint8_t>(raft::entry_kind::command)) {
        const auto entry = TRY(domain::decode_entry_header(*record.payload));
        if (entry.clock_offset_us != 0)
          context.clock.include({entry.clock_offset_us, entry.clock_offset_us});
        // After a boot or an outage, entries are older than their application.
        if (position.stamp == out.previous.stamp &&
            entry.stamp > position.stamp)
          out.pending_since = std::min(out.pending_since,
                                       clock_.on_age_clock(group, entry.stamp));
        position.stamp = std::max(position.stamp, entry.stamp);
        out.level = std::max(out.level, entry.level);
      }
      bytes += record.payload->size() + archived_entry_overhead_bytes;
      out.entries.push_back({position, record.tag, std::move(record.payload)});
    }
  }
  context.commits_at = stale_since.value_or(position.stamp);
  return out;
}

void archiver::record_gap(const std::string& reason) {
  wiring_.warn("archive: gap, so a new base follows: " + reason);
  progress_.needs_base = gap_during_base_ = true;
  const std::lock_guard lock{mutex_};
  shipping_.broken_since = protected_until();
  shared_.shipping = shipping_;
  ++shared_.status.gaps;
  shared_.status.last_gap_at = clock_.now();
}

// -- bases --------------------------------------------------------------------

void archiver::distrust_shipped_files() {
  progress_.needs_base = gap_during_base_ = true;
  const std::lock_guard lock{mutex_};
  shipping_.broken_since = 0;
  shared_.shipping = shipping_;
}

result<void> archiver::accept_base_request() {
  const auto requests = base_request_.pending();
  if (requests == 0)
    return {};
  distrust_shipped_files();
  next_base_us_ = 0;
  TRY(save_progress());
  return base_request_.clear(requests);
}

result<void> archiver::request_base() {
  if (base_running_ || wiring_.env->steady_us() < next_base_us_)
    return {};
  // A clock that was once ahead must not suspend the schedule.
  const bool clock_went_back =
    progress_.base_started_at > clock_.now() + 3600 * domain::second_us;
  if (!progress_.needs_base && !clock_went_back &&
      clock_.now() < wiring_.settings.next_base(progress_.base_started_at))
    return {};
  // A failed round would release the log, although its files can be written.
  if (const auto removed = spool_->remove_base_remains(); !removed) {
    base_error_ = "the base failed: " + removed.reason().detail;
    return {};
  }
  if (const auto fits = spool_->check_base_capacity(); !fits) {
    base_error_ = fits.reason().detail;
    return {};
  }
  // The last base may be shipped already, and its name must not be reused.
  progress_.base_started_at =
    clock_went_back
      ? clock_.now()
      : std::max(clock_.now(), progress_.base_started_at + domain::second_us);
  progress_.needs_base = true;
  TRY(save_progress());
  base_running_ = true;
  gap_during_base_ = false;
  const std::lock_guard lock{mutex_};
  shared_.due_base = spool_->base_path(progress_.base_started_at);
  return {};
}

std::optional<backup_request> archiver::take_due_base() {
  const std::lock_guard lock{mutex_};
  if (shared_.due_base.empty())
    return std::nullopt;
  backup_request request;
  request.destination = std::exchange(shared_.due_base, {});
  request.free_space = [disk = wiring_.disk,
                        percent = disk_percent_max()](const std::string& path) {
    return persistence::space_below(*disk, path, percent);
  };
  request.may_complete = [self = shared_from_this()](const auto& base) {
    return self->base_may_complete(base);
  };
  request.on_done = [self = shared_from_this()](result<backup_report> outcome) {
    const std::lock_guard done_lock{self->mutex_};
    self->shared_.base_waiting_since_us.reset();
    self->shared_.base_outcome = std::move(outcome);
  };
  return request;
}

// A base that is ahead of the log files would show as a gap. The wait is
// bounded, because a base matters most when those files cannot be written.
bool archiver::base_may_complete(const backup_report& base) {
  const auto now_us = wiring_.env->steady_us();
  const std::lock_guard lock{mutex_};
  const auto since_us = shared_.base_waiting_since_us.value_or(now_us);
  for (size_t group = 0; group < base.groups.size(); ++group)
    if (shared_.archived[group].index < base.groups[group].index) {
      shared_.base_waiting_since_us = since_us;
      return now_us >= since_us + base_wait_max_us;
    }
  return true;
}

void archiver::collect_base() {
  std::unique_lock lock{mutex_};
  const auto outcome = std::exchange(shared_.base_outcome, std::nullopt);
  lock.unlock();
  if (!outcome)
    return;
  base_running_ = false;
  if (*outcome) {
    progress_.needs_base = gap_during_base_;
    base_failures_ = 0;
    base_error_.clear();
    return;
  }
  // From two seconds, doubling up to 17 minutes.
  next_base_us_ = wiring_.env->steady_us() +
                  (domain::second_us << std::min(++base_failures_, 10U));
  if (outcome->reason().code != errc::shutting_down)
    base_error_ = "the base failed: " + outcome->reason().detail;
}

// -- status -------------------------------------------------------------------

bool archiver::is_complete(
  size_t group, const persistence::archive_position& archived) const {
  const auto& status = *wiring_.groups[group].status;
  return status.quorum && status.term == archived.term &&
         std::max(status.commit.load(), status.leader_commit.load()) <=
           archived.index;
}

domain::time_us
archiver::complete_until(size_t group,
                         const persistence::archive_position& archived,
                         domain::time_us time) const {
  const auto age_us = clock_.commit_age_us(group);
  return is_complete(group, archived) ? time - std::min(time, age_us) : 0;
}

void archiver::publish(const std::string& failure) {
  const auto time = clock_.age_clock();
  const auto unshipped_since = spool_ ? spool_->pending_since() : std::nullopt;
  std::unique_lock lock{mutex_};
  // Only `observe_shipping` may conclude that a file has left.
  if (unshipped_since)
    shared_.unshipped_since =
      std::min(*unshipped_since, shared_.unshipped_since.value_or(time));
  shared_.archived = progress_.archived;
  shared_.written_until = written_until_;
  for (size_t group = 0; group < wiring_.groups.size(); ++group)
    shared_.complete_until[group] =
      std::max(shared_.complete_until[group],
               complete_until(group, progress_.archived[group], time));
  shared_.shipping = shipping_;
  shared_.status.has_waiting_base =
    base_running_ || (spool_ && spool_->has_waiting_base());
  if (shipping_.shipped_base_at != 0)
    shared_.base_due_at = wiring_.settings.next_base(shipping_.shipped_base_at);
  if (shared_.status.has_waiting_base)
    shared_.base_due_at =
      std::min(shared_.base_due_at, progress_.base_started_at);
  const auto problem = failure.empty() ? overdue_base() : failure;
  const auto previous = std::exchange(shared_.status.last_error, problem);
  lock.unlock();
  if (previous.empty() && !problem.empty())
    wiring_.warn("archive: " + problem);
}

std::string archiver::overdue_base() const {
  if (clock_.now() - wiring_.settings.base_timeout_us <= shared_.base_due_at)
    return "";
  return fmt::format(
    "the base that was due at {} {}", domain::to_iso(shared_.base_due_at),
    shared_.due_base.empty()
      ? "has not been shipped; check its disk and its shipping"
      : "waits for another backup to end; check that backup's target");
}

domain::time_us archiver::protected_until() const {
  if (base_request_.pending() != 0 || !shared_.are_boot_entries_shipped)
    return 0;
  const auto time = clock_.age_clock();
  auto until = std::min({time, shared_.unshipped_since.value_or(INT64_MAX),
                         shared_.shipping.broken_since.value_or(INT64_MAX)});
  for (size_t group = 0; group < wiring_.groups.size(); ++group) {
    const auto& archived = shared_.archived[group];
    until =
      std::min(until, std::max({shared_.complete_until[group],
                                complete_until(group, archived, time),
                                clock_.on_age_clock(group, archived.stamp)}));
  }
  return until;
}

// The ages are computed here, so that they also grow while a write hangs.
archive_status archiver::status() const {
  const auto time = clock_.age_clock();
  const std::lock_guard lock{mutex_};
  auto since = shared_.unshipped_since.value_or(time);
  for (size_t group = 0; group < wiring_.groups.size(); ++group)
    if (wiring_.groups[group].status->applied > shared_.archived[group].index)
      since = std::min(since, shared_.written_until[group]);
  auto out = shared_.status;
  out.delay_us = std::max<int64_t>(time - since, 0);
  out.unprotected_us = std::max<int64_t>(time - protected_until(), 0);
  out.is_restorable = !shared_.shipping.broken_since &&
                      base_request_.pending() == 0 &&
                      shared_.are_boot_entries_shipped;
  out.shipped_base_at = shared_.shipping.shipped_base_at;
  out.has_recent_gap =
    out.gaps != 0 && clock_.now() - out.last_gap_at < 3600 * domain::second_us;
  if (out.last_error.empty())
    out.last_error = overdue_base();
  return out;
}

archiver_actor::behavior_type run_archiver(archiver_actor::pointer self,
                                           std::shared_ptr<archiver> work) {
  self->send(self, archive_due{});
  return {[self, work = std::move(work)](const archive_due&) {
    self->delayed_send(self, std::chrono::microseconds{work->run()},
                       archive_due{});
  }};
}

} // namespace queen::actors
