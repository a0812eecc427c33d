#include "net/metrics/backlog_scan.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/query/depth.hpp"
#include "actors/query/stored_bytes.hpp"
#include "persistence/store/range_sizes.hpp"

namespace queen::net {

namespace {

namespace queries = actors::queries;
namespace key = domain::key;

std::vector<domain::queue_record> all_queues(const persistence::store& store) {
  std::vector<domain::queue_record> out;
  auto prefix = key::all_queues();
  auto rows = store.scan(prefix, key::prefix_end(prefix));
  for (rows->seek(prefix); rows->valid(); rows->next())
    out.push_back(domain::stored_row<domain::queue_record>(rows->value()));
  return out;
}

uint64_t rows_in(const persistence::store& store, const std::string& prefix) {
  uint64_t sum = 0;
  auto rows = store.scan(prefix, key::prefix_end(prefix));
  for (rows->seek(prefix); rows->valid(); rows->next())
    ++sum;
  return sum;
}

uint64_t removed_offsets(const persistence::store& store,
                         domain::queue_id queue) {
  uint64_t sum = 0;
  auto prefix = key::partitions_of(queue);
  auto rows = store.scan(prefix, key::prefix_end(prefix));
  for (rows->seek(prefix); rows->valid(); rows->next())
    sum += domain::stored_row<domain::partition_row>(rows->value()).log_start;
  return sum;
}

// Attributes removed messages to the queue's shortest retention limit.
metric removal_metric(const domain::queue_options& options) {
  auto seconds = [](uint32_t value) { return value == 0 ? UINT32_MAX : value; };
  auto any = seconds(options.retention_seconds);
  auto completed = seconds(options.completed_retention_seconds);
  auto waiting = seconds(options.max_wait_time_seconds);
  if (waiting <= any && waiting <= completed)
    return metric::removed_when_waiting;
  return completed <= any ? metric::removed_when_completed
                          : metric::removed_by_age;
}

/// Adds the slowest group's depth in each partition of `range` to `totals`.
/// Returns the last partition, or nothing if the range has none.
std::optional<domain::partition_id>
add_slice(const persistence::store& store, domain::time_us now,
          const domain::queue_record& queue,
          const actors::queue_readers& groups, queries::partition_range range,
          queries::depth_totals& totals) {
  std::vector<std::pair<domain::partition_id, uint64_t>> pending;
  for (auto& [group, subscription] : groups) {
    const bool first = pending.empty();
    size_t index = 0;
    auto visit = [&](const queries::position& pos) {
      if (first)
        pending.emplace_back(pos.partition, 0);
      while (index < pending.size() && pending[index].first < pos.partition)
        ++index;
      if (index == pending.size() || pending[index].first != pos.partition)
        return;
      pending[index].second = std::max(pending[index].second, pos.pending());
      totals.processing += pos.leased_messages();
    };
    queries::each_position(store, now, queue, group, subscription,
                           queries::partition_scope::all_partitions, visit,
                           range);
  }
  totals.partitions += pending.size();
  for (auto& [partition, messages] : pending)
    totals.pending += messages;
  if (pending.empty())
    return std::nullopt;
  return pending.back().first;
}

// Reads in slices, because an unordered queue has a partition for each message.
usage sample_queue(const persistence::store& store, domain::time_us now,
                   const domain::queue_record& queue,
                   actors::queue_readers groups) {
  groups = actors::or_default_reader(std::move(groups));
  queries::depth_totals totals;
  queries::partition_range slice{0, 16'384};
  while (auto last = add_slice(store, now, queue, groups, slice, totals))
    slice.first = *last + 1;
  usage out;
  out[metric::sampled] = 1;
  out[metric::pending] = totals.ready();
  out[metric::processing] = totals.processing;
  out[metric::partitions] = totals.partitions;
  out[metric::dead_letter_depth] = queries::count_dead_letters(store, queue.id);
  out[metric::bytes] = retained_bytes(store, queue.id);
  return out;
}

usage sample_group(const persistence::store& store, domain::time_us now,
                   const domain::queue_record& queue, const std::string& group,
                   const std::optional<domain::group_record>& subscription,
                   backlog_scan& scan) {
  usage out;
  out[metric::sampled] = 1;
  int64_t oldest_us = 0;
  auto& overdue_us = scan.overdue_us[{queue.tenant, queue.name, group}];
  queries::each_position(
    store, now, queue, group, subscription,
    queries::partition_scope::all_partitions,
    [&](const queries::position& pos) {
      ++scan.cursors;
      scan.leases += pos.leased;
      out[metric::group_lag] += pos.pending();
      out[metric::group_behind] += pos.pending() > 0;
      const auto age_us = queries::lag_us(store, now, queue.id, pos);
      oldest_us = std::max(oldest_us, age_us);
      overdue_us = std::max(
        overdue_us, queries::overdue_us(queue.options, now, pos, age_us));
    });
  out[metric::group_lag_ms] = static_cast<uint64_t>(oldest_us / 1000);
  return out;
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
  for (auto& queue : all_queues(store)) {
    usage_key row_key{queue.tenant, queue.name, {}};
    auto groups = actors::readers_of(store, queue);
    auto sample = sample_queue(store, now, queue, groups);
    if (auto limit = queue.options.max_stored_bytes; limit != 0)
      out.sizes[row_key] = {queries::stored_bytes(store, queue), limit};
    auto removed = out.removed[queue.id] = removed_offsets(store, queue.id);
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
    for (auto& [group, subscription] : groups) {
      if (out.cursors + sample[metric::partitions] > cursors_max) {
        out.complete = false;
        break;
      }
      row_key.group = group;
      out.rows[row_key] =
        sample_group(store, now, queue, group, subscription, out);
    }
  }
  out.timers = rows_in(store, key::timers_due());
  out.keys = rows_in(store, "k");
  auto due = store.scan(key::timers_due(), key::prefix_end(key::timers_due()));
  due->seek(key::timers_due());
  domain::time_us due_at = 0;
  domain::uuid tenant;
  std::string name, timer;
  if (due->valid() &&
      key::parse_timer_due(due->key(), due_at, tenant, name, timer))
    out.timer_lag_us = std::max<int64_t>(0, now - due_at);
  return out;
}

} // namespace queen::net
