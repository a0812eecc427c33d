#include "net/http/metrics/census.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/query/depth.hpp"
#include "persistence/range_sizes.hpp"

namespace queen::net {

namespace {

namespace browse = actors::browse;
namespace key = domain::key;

std::vector<domain::queue_record> all_queues(const persistence::store& of) {
  std::vector<domain::queue_record> out;
  auto prefix = key::all_queues();
  auto rows = of.scan(prefix, key::prefix_end(prefix));
  for (rows->seek(prefix); rows->valid(); rows->next())
    out.push_back(domain::stored_row<domain::queue_record>(rows->value()));
  return out;
}

uint64_t rows_in(const persistence::store& of, const std::string& prefix) {
  uint64_t sum = 0;
  auto rows = of.scan(prefix, key::prefix_end(prefix));
  for (rows->seek(prefix); rows->valid(); rows->next())
    ++sum;
  return sum;
}

uint64_t passed_over(const persistence::store& of, domain::queue_id queue) {
  uint64_t sum = 0;
  auto prefix = key::partitions_of(queue);
  auto rows = of.scan(prefix, key::prefix_end(prefix));
  for (rows->seek(prefix); rows->valid(); rows->next())
    sum += domain::stored_row<domain::partition_row>(rows->value()).log_start;
  return sum;
}

// A message goes by the shortest of the ages that its queue has.
use reason_of(const domain::queue_options& options) {
  auto seconds = [](uint32_t value) { return value == 0 ? UINT32_MAX : value; };
  auto any = seconds(options.retention_seconds);
  auto passed = seconds(options.completed_retention_seconds);
  auto waiting = seconds(options.max_wait_time_seconds);
  if (waiting <= any && waiting <= passed)
    return use::removed_when_waiting;
  return passed <= any ? use::removed_when_passed : use::removed_by_age;
}

usage queue_as_seen(const persistence::store& of, domain::time_us now,
                    const domain::queue_record& queue) {
  browse::totals all;
  for (auto& one : browse::depth_of(of, now, queue, std::nullopt))
    all.add(one);
  usage out;
  out[use::sampled] = 1;
  out[use::pending] = all.ready();
  out[use::processing] = all.processing;
  out[use::partitions] = all.partitions;
  out[use::dead_letters_kept] = browse::count_dead_letters(of, queue.id);
  out[use::bytes] = retained_bytes(of, queue.id);
  return out;
}

usage group_as_seen(const persistence::store& of, domain::time_us now,
                    const domain::queue_record& queue, const std::string& group,
                    const std::optional<domain::group_record>& subscription,
                    census& sums) {
  usage out;
  out[use::sampled] = 1;
  int64_t oldest_us = 0;
  browse::each_position(
    of, now, queue, group, subscription, browse::reach::all_partitions,
    [&](const browse::position& at) {
      ++sums.cursors;
      sums.leases += at.leased;
      out[use::group_lag] += at.pending();
      out[use::group_behind] += at.pending() > 0;
      oldest_us = std::max(oldest_us, browse::lag_us(of, now, queue.id, at));
    });
  out[use::group_lag_ms] = static_cast<uint64_t>(oldest_us / 1000);
  return out;
}

} // namespace

uint64_t bytes_in(const persistence::store& of, const std::string& prefix) {
  return persistence::bytes_between(of, prefix, key::prefix_end(prefix));
}

uint64_t retained_bytes(const persistence::store& of, domain::queue_id queue) {
  return bytes_in(of, key::appends_of_queue(queue));
}

census take_census(const persistence::store& of, domain::time_us now,
                   const census* before) {
  census out;
  for (auto& queue : all_queues(of)) {
    usage_key where{queue.tenant, queue.name, {}};
    auto seen = queue_as_seen(of, now, queue);
    auto removed = out.removed[queue.id] = passed_over(of, queue.id);
    if (before) {
      auto last = before->removed.find(queue.id);
      if (last != before->removed.end() && removed > last->second)
        seen[reason_of(queue.options)] = removed - last->second;
      auto row = before->rows.find(where);
      auto were = row == before->rows.end() ? 0 : row->second[use::partitions];
      auto are = seen[use::partitions];
      seen[use::partitions_created] = are - std::min(are, were);
      seen[use::partitions_deleted] = were - std::min(are, were);
    }
    auto groups = browse::groups_of(of, queue);
    seen[use::groups] = groups.size();
    out.rows[where] = seen;
    for (auto& [group, subscription] : groups) {
      if (out.cursors + seen[use::partitions] > cursors_max) {
        out.complete = false;
        break;
      }
      where.group = group;
      out.rows[where] = group_as_seen(of, now, queue, group, subscription, out);
    }
  }
  out.timers = rows_in(of, key::timers_due());
  out.keys = rows_in(of, "k");
  auto due = of.scan(key::timers_due(), key::prefix_end(key::timers_due()));
  due->seek(key::timers_due());
  domain::time_us at = 0;
  domain::uuid tenant;
  std::string name, timer;
  if (due->valid() && key::parse_timer_due(due->key(), at, tenant, name, timer))
    out.timer_lag_us = std::max<int64_t>(0, now - at);
  return out;
}

} // namespace queen::net
