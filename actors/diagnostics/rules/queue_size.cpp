#include "actors/diagnostics/rules/queue_size.hpp"

#include "actors/diagnostics/rules/partition_sample.hpp"
#include "actors/diagnostics/rules/wording.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/protocol/events.hpp"
#include "actors/query/stored_bytes.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace queen::actors::diagnostics {

namespace {

// -- facts --------------------------------------------------------------------

/// Assumes that the messages of a partition have the same size.
void add_partition_bytes(const domain::partition_row& row, uint64_t pending,
                         size_facts& out) {
  if (row.next == row.rows_from)
    return;
  const auto message_bytes = row.stored_bytes / (row.next - row.rows_from);
  const auto retained = row.next - row.log_start;
  const auto unread = std::min(pending, retained);
  out.unread_bytes += message_bytes * unread;
  out.consumed_bytes += message_bytes * (retained - unread);
  out.expired_bytes += message_bytes * (row.log_start - row.rows_from);
}

/// Returns the number of positions that it read, which is at most `budget`.
size_t examine_contents(const persistence::store& store, domain::time_us now,
                        const domain::queue_record& queue, size_t partitions,
                        size_t budget, size_facts& out) {
  auto groups = readers_of(store, queue);
  const bool has_groups = !groups.empty();
  groups = or_default_reader(std::move(groups));
  const auto ranges = sample_partitions(
    store, queue.id, std::min(partitions, budget / groups.size()));
  std::map<domain::partition_id, uint64_t> pending; // of the slowest group
  uint64_t highest_lag = 0;
  size_t positions = 0;
  for (const auto& [group, subscription] : groups) {
    uint64_t lag = 0;
    auto visit = [&](const queries::position& position) {
      ++positions;
      lag += position.pending();
      auto& most = pending[position.partition];
      most = std::max(most, position.pending());
    };
    for (const auto range : ranges)
      queries::each_position(store, now, queue, group, subscription, visit,
                             range);
    if (has_groups && lag > highest_lag) {
      highest_lag = lag;
      out.slowest_group = group;
    }
  }
  for (const auto& [partition, messages] : pending)
    if (const auto row = domain::read_row<domain::partition_row>(
          store, domain::key::partition(queue.id, partition)))
      add_partition_bytes(*row, messages, out);
  return positions;
}

// -- findings -----------------------------------------------------------------

std::string format_size(uint64_t bytes) {
  const auto mib = static_cast<double>(bytes) / (1 << 20);
  return mib < 1024 ? fmt::format("{:.1f} MiB", mib)
                    : fmt::format("{:.1f} GiB", mib / 1024);
}

bool removes_messages(const domain::queue_options& options) {
  return options.max_wait_time_seconds != 0 ||
         (options.retention_enabled &&
          (options.retention_seconds != 0 ||
           options.completed_retention_seconds != 0));
}

bool is_mostly_unread(const size_facts& size) {
  return size.unread_bytes > 0 &&
         size.unread_bytes >= std::max(size.consumed_bytes, size.expired_bytes);
}

std::string explain_unread(const size_facts& size) {
  auto out = size.slowest_group.empty()
               ? "Unread messages fill it, and it has no consumer group."
               : "Unread messages fill it; " + group_label(size.slowest_group) +
                   " is furthest behind.";
  if (!removes_messages(size.options))
    out += " It has no retention, so consuming them will not make room.";
  return out;
}

std::string explain_size(const size_facts& size) {
  if (is_mostly_unread(size))
    return explain_unread(size);
  if (size.expired_bytes > size.consumed_bytes)
    return "Removed messages fill it until they leave the dedup window of " +
           format_age(0, recognised_seconds(size.options) * 1'000'000LL) +
           ". Shorten dedupWindowSeconds (15 minutes always apply) or raise "
           "the limit.";
  if (!removes_messages(size.options))
    return "It has no retention, so consumed messages are never removed. Set "
           "completedRetentionSeconds.";
  if (size.consumed_bytes > 0)
    return "Consumed messages fill it until retention removes them. Shorten "
           "the retention or raise the limit.";
  return "Raise the limit, or shorten the retention and the dedup window.";
}

finding size_finding(const size_facts& size, const std::string& title) {
  finding out;
  out.id = size.queue;
  out.queue = size.queue;
  out.title = size.queue + ": " + title;
  out.explanation =
    fmt::format("It stores {} of {}. {}", format_size(size.stored_bytes),
                format_size(size.options.max_stored_bytes), explain_size(size));
  out.actions = {{"View the queue", "GET",
                  "/api/v1/resources/queues/" + path_segment(size.queue)}};
  if (is_mostly_unread(size) && !size.slowest_group.empty())
    out.actions.push_back({"View the consumer group", "GET",
                           "/api/v1/consumer-groups/" +
                             path_segment(size.slowest_group) +
                             (size.options.unordered ? "?limit=1000" : "")});
  return out;
}

void add_waiting_timers(const timer_facts& timers, finding& out) {
  const auto count = std::max(timers.overdue, timers.rejected);
  out.explanation += fmt::format(" {} will fire once there is room.",
                                 events::pluralize(count, "timer"));
  out.actions.push_back(
    {"View the timers", "GET", "/api/v1/timers/" + path_segment(timers.queue)});
}

} // namespace

std::vector<size_facts> read_sizes(const persistence::store& store,
                                   domain::time_us now,
                                   std::span<const domain::queue_record> queues,
                                   const row_limits& limits) {
  std::vector<size_facts> out;
  auto budget = limits.partitions;
  for (const auto& queue : queues) {
    const auto limit = queue.options.max_stored_bytes;
    const auto stored = queries::stored_bytes(store, queue);
    if (!stored || *stored < limit - limit / 5)
      continue;
    out.push_back({queue.name, queue.options, *stored});
    budget -= examine_contents(store, now, queue, limits.partitions_per_size,
                               budget, out.back());
  }
  return out;
}

void find_full_queues(const facts& input, std::vector<finding>& out) {
  for (const auto& size : input.sizes) {
    if (!size.is_full())
      continue;
    auto alert = size_finding(size, "the queue is full; pushes are rejected");
    for (const auto& timers : input.timers)
      if (timers.queue == size.queue)
        add_waiting_timers(timers, alert);
    out.push_back(std::move(alert));
  }
}

void find_filling_queues(const facts& input, std::vector<finding>& out) {
  for (const auto& size : input.sizes)
    if (!size.is_full())
      out.push_back(size_finding(
        size,
        fmt::format("the queue is at {}% of its size limit",
                    size.stored_bytes * 100 / size.options.max_stored_bytes)));
}

bool is_reported_full(const facts& input, std::string_view queue) {
  return std::any_of(
    input.sizes.begin(), input.sizes.end(),
    [&](const auto& size) { return size.queue == queue && size.is_full(); });
}

} // namespace queen::actors::diagnostics
