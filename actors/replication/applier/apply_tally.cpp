// Builds a queue's tally from its existing rows, one slice per entry. Changes
// to the partitions that are counted so far keep it current meanwhile.

#include "actors/consumer_group/readers.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/replication/applier/apply_effects.hpp"

namespace queen::actors {

using namespace domain;

namespace {

// One entry computes this many marks, which takes a few milliseconds. A search
// among a partition's messages counts as several.
constexpr size_t marks_per_slice = 1024, marks_per_search = 8;

queue_tally& start_tally(apply_batch& batch, queue_record queue) {
  const auto index = key::tally_index_of(queue.id);
  batch.rows.erase_written(index, key::prefix_end(index));
  const auto readers = readers_of(batch.rows.store(), queue);
  queue_tally tally;
  tally.queue = std::move(queue);
  tally.phase = tally_phase::too_many_readers;
  if (readers.size() <= tally_readers_max) {
    tally.phase = tally_phase::counting;
    tally.uncounted_end = batch.partition_ids.next;
    tally.has_readers = !readers.empty();
    for (const auto& [group, subscription] : or_default_reader(readers))
      tally.readers.push_back({group, reader_start_of(subscription)});
  }
  return batch.tallies.replace(std::move(tally));
}

reader_mark read_mark(const persistence::store& store, const queue_tally& tally,
                      const tally_reader& reader, const partition_head& head) {
  const stored_blocks blocks{store, head.queue, head.partition};
  group_record subscription;
  subscription.mode = reader.start.mode;
  subscription.since_index = reader.start.since_index;
  subscription.from = reader.start.from;
  auto mark = mark_of_reader(
    subscription,
    read_row<cursor_record>(
      store, key::cursor(head.queue, reader.group, head.partition)),
    tally.queue.options, head.row, blocks);
  const auto first = first_pending(head.row, mark.consumed);
  if (const auto block =
        first + 1 < head.row.next ? blocks.holding(first) : nullptr)
    mark.pending_since = block->created_at();
  return mark;
}

result<void> count_slice(apply_batch& batch, queue_tally& tally) {
  const auto& store = batch.rows.store();
  auto queue = tally.queue.id;
  const auto first = key::partition(queue, tally.uncounted_from);
  const auto rows =
    store.scan(first, key::partition(queue, tally.uncounted_end));
  rows->seek(first);
  for (size_t spent = 0; spent < marks_per_slice && rows->valid();
       rows->next()) {
    partition_id partition = 0;
    require_key(key::parse_partition(rows->key(), queue, partition));
    tally.uncounted_from = partition + 1;
    auto* head = TRY(batch.find_head(queue, partition));
    if (!head)
      continue;
    auto& row = head->row;
    row.marks.clear();
    for (const auto& reader : tally.readers)
      row.marks.push_back(read_mark(store, tally, reader, *head));
    tally_update{batch, *head, true}.finish();
    spent +=
      row.marks.size() * (row.next - row.log_start > 1 ? marks_per_search : 1);
  }
  if (!rows->valid()) {
    tally.phase = tally_phase::complete;
    tally.uncounted_from = tally.uncounted_end = 0;
  }
  return {};
}

} // namespace

result<void> apply_effect(apply_context& context, const tally_queue& effect) {
  auto& batch = context.batch;
  auto* tally = batch.tallies.modify(effect.queue);
  if (!tally || tally->phase == tally_phase::outdated) {
    const auto address = TRY(batch.find_queue(effect.queue));
    if (!address)
      return {};
    auto queue = TRY(batch.rows.read(key::queue(address->tenant, address->name),
                                     decode_queue));
    if (!queue || queue->id != effect.queue)
      return {};
    tally = &start_tally(batch, std::move(*queue));
  }
  return tally->phase == tally_phase::counting ? count_slice(batch, *tally)
                                               : result<void>{};
}

} // namespace queen::actors
