#include "actors/query/pipeline_backlog.hpp"

#include "actors/domain/stored_rows.hpp"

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

void add_dead_letters(const persistence::store& store, queue_id queue,
                      size_t limit, queue_backlog& out) {
  const auto cursor = scan_prefix(store, key::dead_letters_of(queue));
  for (; cursor->valid() && out.dead_letters < limit; cursor->next()) {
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
  const queue_view view{store, now, record, queue.groups};
  const partition_range range{
    view.find_tally(std::nullopt)
      ? 0
      : first_of_newest(store, record.id, share.positions),
    share.positions};
  if (queue.groups.empty()) {
    out.pending = view.backlog(std::string{queue_mode_group}, range, 0).lag;
    out.approximate = range.first != 0;
  }
  for (auto& [name, subscription] : queue.groups) {
    const auto& group = out.groups[name] =
      view.backlog(name, range, share.blocks);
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
