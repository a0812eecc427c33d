#include "actors/query/pipeline_backlog.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/query/explanation.hpp"
#include "actors/query/queue_blocks.hpp"

#include <algorithm>

namespace queen::actors::queries {

using namespace domain;

namespace {

/// The id of the first of the queue's newest `count` partitions; 0 if that
/// includes all of them.
partition_id first_of_newest(const persistence::store& store, queue_id queue,
                             size_t count) {
  auto prefix = key::partitions_of(queue);
  auto end = key::prefix_end(prefix);
  auto cursor = store.scan(prefix, end);
  cursor->seek_for_prev(end);
  for (size_t skipped = 0; skipped < count && cursor->valid(); ++skipped)
    cursor->prev();
  partition_id excluded = 0;
  return cursor->valid() && key::parse_partition(cursor->key(), queue, excluded)
           ? excluded + 1
           : 0;
}

/// Sums a consumer group's positions in one queue.
class group_backlog_sum {
public:
  group_backlog_sum(const persistence::store& store, time_us now,
                    const queue_record& queue, size_t blocks_max)
    : blocks_(store, queue.id), now_(now), options_(queue.options),
      blocks_left_(blocks_max) {}

  void add(const position& pos) {
    const auto pending = pos.pending(), leased = pos.leased_messages();
    if (pending == 0)
      return;
    sum_.lag += pending;
    sum_.processing += leased;
    sum_.approximate = sum_.approximate || pos.approximate;
    const auto oldest_at = pushed_at(pos, pos.oldest);
    sum_.lag_us = std::max(sum_.lag_us, now_ - oldest_at);
    if (pending <= leased)
      return;
    const time_us delay_us =
      std::max(options_.delayed_processing, options_.window_buffer) *
      time_us{1'000'000};
    const auto waiting_since =
      leased > 0 ? pushed_at(pos, pos.cursor.batch_end) : oldest_at;
    const auto due_at =
      std::max(waiting_since + delay_us, held_until(pos.cursor, options_));
    sum_.overdue_us = std::max(sum_.overdue_us, now_ - due_at);
  }

  const group_backlog& sum() const { return sum_; }

private:
  // Beyond the block limit, the newest message's time understates the age.
  time_us pushed_at(const position& pos, offset_t offset) {
    if (offset + 1 >= pos.next)
      return pos.last_at;
    if (blocks_left_ == 0) {
      sum_.approximate = true;
      return pos.last_at;
    }
    --blocks_left_;
    auto block = blocks_.select(pos.partition).holding(offset);
    return block ? block->created_at() : pos.last_at;
  }

  queue_blocks blocks_;
  time_us now_;
  const queue_options& options_;
  size_t blocks_left_;
  group_backlog sum_;
};

void add_dead_letters(const persistence::store& store, queue_id queue,
                      size_t limit, queue_backlog& out) {
  auto prefix = key::dead_letters_of(queue);
  auto cursor = store.scan(prefix, key::prefix_end(prefix));
  for (cursor->seek(prefix); cursor->valid() && out.dead_letters < limit;
       cursor->next()) {
    ++out.dead_letters;
    auto group =
      out.groups.find(stored_row<dead_letter_row>(cursor->value()).group);
    if (group != out.groups.end())
      ++group->second.dead_letters;
  }
  if (!cursor->valid())
    return;
  out.approximate = true;
  for (auto& [name, group] : out.groups)
    group.approximate = true;
}

struct pipeline_queue {
  queue_record record;
  std::map<std::string, std::optional<group_record>> groups;
};

/// `share` holds the limits for one group, and for this queue's dead letters.
queue_backlog read_queue_backlog(const persistence::store& store, time_us now,
                                 const pipeline_queue& queue,
                                 const pipeline_limits& share) {
  auto& record = queue.record;
  queue_backlog out{record.name_space, record.task};
  const partition_range range{
    first_of_newest(store, record.id, share.positions), share.positions};
  out.approximate = range.first != 0;
  if (queue.groups.empty())
    each_position(
      store, now, record, std::string{queue_mode_group}, std::nullopt,
      partition_scope::all_partitions,
      [&](const position& pos) { out.pending += pos.pending(); }, range);
  for (auto& [name, subscription] : queue.groups) {
    group_backlog_sum positions{store, now, record, share.blocks};
    each_position(
      store, now, record, name, subscription, partition_scope::all_partitions,
      [&](const position& pos) { positions.add(pos); }, range);
    auto& group = out.groups[name] = positions.sum();
    group.paused = subscription && subscription->paused;
    group.approximate = group.approximate || range.first != 0;
    out.pending = std::max(out.pending, group.lag);
    out.approximate = out.approximate || group.approximate;
  }
  add_dead_letters(store, record.id, share.dead_letters, out);
  return out;
}

} // namespace

pipeline_backlog
read_pipeline_backlog(const persistence::store& store, time_us now,
                      const uuid& tenant,
                      const std::function<bool(const queue_record&)>& selects,
                      const pipeline_limits& limits) {
  pipeline_backlog out;
  std::vector<pipeline_queue> selected;
  size_t groups = 0;
  for (auto& record : queues_of(store, tenant)) {
    if (!selects(record))
      continue;
    if (selected.size() == limits.queues || groups == limits.groups) {
      out.truncated = true;
      break;
    }
    auto readers = readers_of(store, record);
    while (groups + readers.size() > limits.groups) {
      readers.erase(std::prev(readers.end()));
      out.truncated = true;
    }
    groups += readers.size();
    selected.push_back({std::move(record), std::move(readers)});
  }
  auto share_of = [](size_t total, size_t parts) {
    return std::max<size_t>(1, total / std::max<size_t>(1, parts));
  };
  auto share = limits;
  share.positions = share_of(limits.positions, groups + selected.size());
  share.blocks = share_of(limits.blocks, groups);
  share.dead_letters = share_of(limits.dead_letters, selected.size());
  for (auto& queue : selected)
    out.queues[queue.record.name] =
      read_queue_backlog(store, now, queue, share);
  return out;
}

} // namespace queen::actors::queries
