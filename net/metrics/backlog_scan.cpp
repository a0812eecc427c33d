#include "net/metrics/backlog_scan.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/janitor/janitor_state.hpp"
#include "actors/query/queue_view.hpp"
#include "actors/query/stored_bytes.hpp"
#include "actors/query/timers.hpp"
#include "persistence/store/range_sizes.hpp"

namespace queen::net {

namespace {

namespace queries = actors::queries;
namespace key = domain::key;

std::vector<domain::queue_record> all_queues(const persistence::store& store) {
  std::vector<domain::queue_record> out;
  const auto rows = domain::scan_prefix(store, key::all_queues());
  for (; rows->valid(); rows->next())
    out.push_back(domain::stored_row<domain::queue_record>(rows->value()));
  return out;
}

// Dead letter ids start with the failure time. Returns 0 if there are none.
domain::time_us last_dead_letter_at(const persistence::store& store,
                                    domain::queue_id queue) {
  const auto prefix = key::dead_letters_of(queue);
  const auto end = key::prefix_end(prefix);
  const auto rows = store.scan(prefix, end);
  rows->seek_for_prev(end);
  return rows->valid()
           ? domain::stored_row<domain::dead_letter_row>(rows->value())
               .failed_at
           : 0;
}

// Attributes removed messages to the queue's shortest retention limit.
metric removal_metric(const domain::queue_options& options) {
  if (!options.retention_enabled)
    return metric::removed_when_waiting;
  auto seconds = [](uint32_t value) { return value == 0 ? UINT32_MAX : value; };
  auto any = seconds(options.retention_seconds);
  auto completed = seconds(options.completed_retention_seconds);
  auto waiting = seconds(options.max_wait_time_seconds);
  if (waiting <= any && waiting <= completed)
    return metric::removed_when_waiting;
  return completed <= any ? metric::removed_when_completed
                          : metric::removed_by_age;
}

usage sample_queue(const persistence::store& store,
                   const domain::queue_record& queue,
                   const queries::depth_totals& totals) {
  usage out;
  out[metric::sampled] = 1;
  out[metric::pending] = totals.ready();
  out[metric::processing] = totals.processing;
  out[metric::partitions] = totals.partitions;
  out[metric::dead_letter_depth] = queries::count_dead_letters(store, queue.id);
  out[metric::bytes] = retained_bytes(store, queue.id);
  return out;
}

// Timers that wait for a full queue are no sign of a stalled timer wheel.
int64_t timer_lag_us(const persistence::store& store, domain::time_us now,
                     const std::map<usage_key, queue_size>& sizes) {
  constexpr size_t keys_max = 100'000;
  const auto rows = store.scan(key::timers_due(), key::timers_due_from(now));
  rows->seek(key::timers_due());
  for (size_t read = 0; read <= keys_max && rows->valid();
       ++read, rows->next()) {
    domain::time_us due = 0;
    domain::uuid tenant;
    std::string queue, timer;
    domain::require_key(
      key::parse_timer_due(rows->key(), due, tenant, queue, timer));
    const auto size = sizes.find({tenant, queue, {}});
    if (read < keys_max && size != sizes.end() &&
        size->second.stored_bytes.value_or(0) >= size->second.max_stored_bytes)
      continue;
    if (queries::is_timer_due_at(store, key::timer(tenant, queue, timer), due))
      return now - due;
  }
  return 0;
}

usage sample_group(const queries::group_backlog& backlog) {
  usage out;
  out[metric::sampled] = 1;
  out[metric::group_lag] = backlog.lag;
  out[metric::group_behind] = backlog.behind;
  out[metric::group_lag_ms] = static_cast<uint64_t>(backlog.lag_us / 1000);
  return out;
}

/// Records what tells that a queue's messages may never be processed.
void sample_unread(const queries::queue_view& view,
                   const domain::queue_record& queue, backlog_scan& out) {
  constexpr size_t partitions_max = 10'000; // the oldest ones come first
  const usage_key row_key{queue.tenant, queue.name, {}};
  const auto max_age = actors::retention_of(queue.options).max_age;
  if (max_age != 0)
    out.max_age_us[row_key] = max_age;
  if (!view.readers().empty() || (!queue.options.unordered && max_age == 0))
    return;
  const auto backlog =
    view.backlog(std::string{domain::queue_mode_group}, {0, partitions_max});
  if (queue.options.unordered)
    out.unread_jobs_us[row_key] = backlog.late_us;
  if (max_age != 0)
    out.unread_us[row_key] = backlog.lag_us;
}

} // namespace

uint64_t bytes_in(const persistence::store& store, const std::string& prefix) {
  return persistence::bytes_between(store, prefix, key::prefix_end(prefix));
}

uint64_t retained_bytes(const persistence::store& store,
                        domain::queue_id queue) {
  return bytes_in(store, key::appends_of_queue(queue));
}

backlog_scan scan_backlog(const persistence::store& store, domain::time_us now,
                          const backlog_scan* previous) {
  backlog_scan out;
  uint64_t scanned = 0;
  for (auto& queue : all_queues(store)) {
    usage_key row_key{queue.tenant, queue.name, {}};
    const queries::queue_view view{store, now, queue};
    const auto& groups = view.readers();
    const auto totals = view.totals();
    auto sample = sample_queue(store, queue, totals);
    if (auto limit = queue.options.max_stored_bytes; limit != 0)
      out.sizes[row_key] = {queries::stored_bytes(store, queue), limit};
    auto removed = out.removed[queue.id] = totals.removed;
    if (previous) {
      auto last = previous->removed.find(queue.id);
      if (last != previous->removed.end() && removed > last->second)
        sample[removal_metric(queue.options)] = removed - last->second;
      auto row = previous->rows.find(row_key);
      auto partitions_before =
        row == previous->rows.end() ? 0 : row->second[metric::partitions];
      auto partitions_now = sample[metric::partitions];
      sample[metric::partitions_created] =
        partitions_now - std::min(partitions_now, partitions_before);
      sample[metric::partitions_deleted] =
        partitions_before - std::min(partitions_now, partitions_before);
    }
    sample[metric::groups] = groups.size();
    out.rows[row_key] = sample;
    if (const auto failed_at = last_dead_letter_at(store, queue.id))
      out.last_dead_letter_at[row_key] = failed_at;
    sample_unread(view, queue, out);
    for (auto& [group, subscription] : groups) {
      const auto to_scan = view.find_tally(group) ? 0 : totals.partitions;
      if (scanned + to_scan > cursors_max) {
        out.complete = false;
        continue;
      }
      scanned += to_scan;
      const auto backlog = view.backlog(group);
      row_key.group = group;
      out.rows[row_key] = sample_group(backlog);
      out.overdue_us[row_key] = backlog.paused ? 0 : backlog.late_us;
      if (queue.options.unordered)
        out.failing_us[row_key] =
          queries::failing_us(store, now, queue.id, group,
                              backlog.paused ? 0 : backlog.retrying_us);
      out.cursors += totals.partitions;
      out.leases += backlog.leases;
    }
  }
  out.timer_lag_us = timer_lag_us(store, now, out.sizes);
  return out;
}

} // namespace queen::net
