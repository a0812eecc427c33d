#include "actors/replication/log_writer/log_writer_actor.hpp"

#include "actors/runtime/inspection.hpp"
#include "config/ensure.hpp"

#include <caf/send.hpp>

#include <chrono>

namespace queen::actors {

namespace {

// Creating the next segment or a new FORMAT file can fail temporarily, for
// example when the process is out of file descriptors. Only the attempts for
// FORMAT are limited.
constexpr std::chrono::milliseconds write_retry_delay{100};
constexpr int format_attempts_max = 100;
// The end of a hold can free gigabytes, and a sync must not wait for all of it.
constexpr size_t segments_freed_per_write = 4;

class log_writer_impl {
public:
  log_writer_impl(log_writer_actor::pointer self, persistence::log& log,
                  std::shared_ptr<log_writer_stats> stats,
                  std::function<void(const error&)> fatal,
                  persistence::directory_format* format)
    : self_(self), log_(log), stats_(std::move(stats)),
      fatal_(std::move(fatal)), format_(format) {}

  void enqueue(write_records& request);
  void enqueue(const release_log& release) {
    releases_.push_back(release);
    schedule_write();
  }
  void write_queued();
  void preallocate();
  void adjust_reserve();
  void retire_files();

  actor_status inspect(bool detailed) const {
    actor_status out;
    out.active = !waiting_.empty();
    if (detailed)
      out.state.number("segments", log_.segments())
        .number("bytes", log_.bytes())
        .number("syncs", stats_->syncs.load(std::memory_order_relaxed))
        .number("records", stats_->records.load(std::memory_order_relaxed))
        .boolean("failed", failed_);
    return out;
  }

private:
  result<void> append_records();
  void release_segments();
  result<void> free_segments();
  void schedule_write();
  void retry_write();
  void publish_size() {
    stats_->segments.store(log_.segments(), std::memory_order_relaxed);
    stats_->bytes.store(log_.bytes(), std::memory_order_relaxed);
    stats_->has_freed_retired_files.store(log_.has_freed_retired_files(),
                                          std::memory_order_release);
  }
  void schedule_preallocation();
  void fail(const error& reason) {
    failed_ = true;
    fatal_(reason);
  }

  log_writer_actor::pointer self_;
  persistence::log& log_;
  const std::shared_ptr<log_writer_stats> stats_;
  const std::function<void(const error&)> fatal_;
  persistence::directory_format* format_; // may be null
  std::vector<persistence::log_append> records_;
  std::vector<std::pair<write_listener, uint64_t>> waiting_; // with last token
  // Held back until the records that were queued before them are durable.
  std::vector<release_log> releases_;
  format_level level_ = first_level; // the highest among the records
  int format_attempts_ = 0;
  bool write_scheduled_ = false;
  bool preallocating_ = false;
  bool freeing_ = false; // the log may have segments to free
  bool failed_ = false;
};

void log_writer_impl::enqueue(write_records& request) {
  level_ = std::max(level_, request.level);
  if (records_.empty())
    records_ = std::move(request.records);
  else
    std::move(request.records.begin(), request.records.end(),
              std::back_inserter(records_));
  // A group's later token covers its earlier ones.
  auto waiter =
    std::find_if(waiting_.begin(), waiting_.end(),
                 [&](auto& entry) { return entry.first == request.listener; });
  if (waiter != waiting_.end())
    waiter->second = request.token;
  else
    waiting_.emplace_back(std::move(request.listener), request.token);
  schedule_write();
}

// Records that reach the mailbox before this message join the same sync.
void log_writer_impl::schedule_write() {
  if (!std::exchange(write_scheduled_, true))
    self_->send(self_, write_now{});
}

void log_writer_impl::retry_write() {
  write_scheduled_ = true;
  self_->delayed_send(self_, write_retry_delay, write_now{});
}

void log_writer_impl::write_queued() {
  write_scheduled_ = false;
  if (failed_)
    return;
  // Before the append: an actor that this handler wakes cannot run until it
  // returns, so no disk call may follow `written`.
  if (auto freed = free_segments(); !freed)
    return fail(freed.reason());
  if (auto raised = format_ ? format_->allow(level_) : result<void>{}; !raised)
    return ++format_attempts_ < format_attempts_max ? retry_write()
                                                    : fail(raised.reason());
  format_attempts_ = 0;
  if (auto appended = append_records(); !appended)
    return log_.good() ? retry_write() : fail(appended.reason());
  for (auto& [listener, token] : std::exchange(waiting_, {}))
    self_->send(listener, written{token});
  release_segments();
  schedule_preallocation();
}

void log_writer_impl::schedule_preallocation() {
  if (log_.wants_spare() && !std::exchange(preallocating_, true))
    self_->send(self_, fill_spare{});
}

result<void> log_writer_impl::append_records() {
  if (waiting_.empty())
    return {};
  ENSURE(!format_ || level_ <= format_->level());
  auto& stats = *stats_;
  const auto started_us = stats.clock ? stats.clock() : 0;
  uint64_t bytes = 0;
  for (const auto& record : records_)
    bytes += record.payload ? record.payload->size() : 0;
  stats.monitor.on_started(started_us, bytes);
  auto appended = log_.append(records_);
  const auto finished_us = stats.clock ? stats.clock() : 0;
  stats.monitor.on_finished(finished_us);
  if (!appended)
    return appended;
  if (stats.clock)
    stats.sync_us.add(static_cast<uint64_t>(finished_us - started_us),
                      sync_us_bounds);
  stats.sync_records.add(records_.size(), sync_records_bounds);
  stats.syncs.fetch_add(1, std::memory_order_relaxed);
  stats.records.fetch_add(records_.size(), std::memory_order_relaxed);
  publish_size();
  records_.clear();
  return {};
}

void log_writer_impl::release_segments() {
  ENSURE(records_.empty());
  for (const auto& release : std::exchange(releases_, {})) {
    log_.mark_released(release.group, release.index, release.held_after);
    freeing_ = true;
  }
  if (freeing_)
    schedule_write();
}

result<void> log_writer_impl::free_segments() {
  if (!freeing_)
    return {};
  freeing_ = TRY(log_.free_segments(segments_freed_per_write));
  publish_size();
  return {};
}

// One step per message, so that a sync waits for at most one step. A failure
// is not fatal: the disk may have space again when the segment is needed.
void log_writer_impl::preallocate() {
  preallocating_ = log_.prepare_spare() && log_.wants_spare();
  if (preallocating_)
    self_->send(self_, fill_spare{});
}

// The sender repeats its request if there was no space for the new file.
void log_writer_impl::retire_files() {
  if (failed_)
    return;
  if (const auto retired = log_.retire_files(); !retired && !log_.good())
    return fail(retired.reason());
  freeing_ = true;
  schedule_write();
}

void log_writer_impl::adjust_reserve() {
  log_.adjust_reserve();
  if (log_.has_holds()) {
    freeing_ = true;
    schedule_write();
  }
  schedule_preallocation();
}

} // namespace

log_writer_actor::behavior_type
log_writer(log_writer_actor::pointer self, persistence::log* log,
           std::shared_ptr<log_writer_stats> stats,
           std::function<void(const error&)> fatal,
           persistence::directory_format* format) {
  auto impl = std::make_shared<log_writer_impl>(self, *log, std::move(stats),
                                                std::move(fatal), format);
  enable_inspection(self, impl.get());
  return {
    [impl](write_records& request) { impl->enqueue(request); },
    [impl](const release_log& release) { impl->enqueue(release); },
    [impl](const write_now&) { impl->write_queued(); },
    [impl](const fill_spare&) { impl->preallocate(); },
    [impl](const check_space&) { impl->adjust_reserve(); },
    [impl](const retire_log_files&) { impl->retire_files(); },
  };
}

} // namespace queen::actors
