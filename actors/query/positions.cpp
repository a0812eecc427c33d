#include "actors/query/positions.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/query/queue_blocks.hpp"
#include "actors/query/waiting_count.hpp"

#include <algorithm>

namespace queen::actors::queries {

using namespace domain;
using persistence::store;

namespace {

template <class Visit>
void each_row(const store& store, const std::string& prefix, Visit visit) {
  auto rows = store.scan(prefix, key::prefix_end(prefix));
  for (rows->seek(prefix); rows->valid(); rows->next())
    visit(rows->key(), rows->value());
}

void apply_filter(const group_filter& filter, const block_reader& blocks,
                  std::string_view queue, position& pos) {
  filter_scope scope{queue, pos.name, pos.cursor.filter_floor};
  if (auto leased = pos.leased_messages(); leased > 0) {
    auto end = pos.cursor.batch_end;
    pos.leased_filtered_out =
      leased - count_waiting(filter, blocks, scope, end - leased, end).count;
  }
  auto matching = count_waiting(filter, blocks, scope, pos.oldest, pos.next);
  pos.filtered_out = pos.next - pos.oldest - matching.count;
  pos.oldest = matching.first.value_or(pos.next);
  pos.approximate = matching.approximate;
}

} // namespace

uint64_t position::pending() const {
  return next - std::clamp(cursor.cursor, start, next) - filtered_out;
}

uint64_t position::leased_messages() const {
  auto from = std::max({cursor.cursor, cursor.batch_start, start});
  return leased && cursor.batch_end > from
           ? cursor.batch_end - from - leased_filtered_out
           : 0;
}

void each_position(const store& store, time_us now, const queue_record& queue,
                   const std::string& group,
                   const std::optional<group_record>& subscription,
                   partition_scope scope,
                   const std::function<void(const position&)>& visit,
                   partition_range range) {
  auto filter = subscription ? group_filter{*subscription, store.payload_key}
                             : group_filter{group};
  // Both tables are ordered by partition id, so they can be merged in one pass.
  auto cursors = key::cursors_of(queue.id, group);
  auto cursor_rows = store.scan(cursors, key::prefix_end(cursors));
  cursor_rows->seek(key::cursor(queue.id, group, range.first));
  auto partitions = key::partitions_of(queue.id);
  auto rows = store.scan(partitions, key::prefix_end(partitions));
  queue_blocks shared_blocks{store, queue.id};
  for (rows->seek(key::partition(queue.id, range.first));
       rows->valid() && range.limit > 0; rows->next(), --range.limit) {
    if (scope == partition_scope::read_partitions && !cursor_rows->valid())
      return;
    position out;
    queue_id owner = 0;
    if (!key::parse_partition(rows->key(), owner, out.partition))
      continue;
    auto cursor_key = key::cursor(queue.id, group, out.partition);
    while (cursor_rows->valid() && cursor_rows->key() < cursor_key)
      cursor_rows->next();
    out.has_cursor = cursor_rows->valid() && cursor_rows->key() == cursor_key;
    if (!out.has_cursor && scope == partition_scope::read_partitions)
      continue;
    auto row = stored_row<partition_row>(rows->value());
    auto& blocks = shared_blocks.select(out.partition);
    std::optional<cursor_record> cursor;
    if (out.has_cursor)
      cursor = stored_row<cursor_record>(cursor_rows->value());
    out.oldest = consumed_offset(subscription, cursor, row, blocks);
    if (cursor)
      out.cursor = std::move(*cursor);
    else
      out.cursor.cursor = out.oldest;
    out.name = row.name;
    out.start = row.log_start;
    out.next = row.next;
    out.last_at = row.last_at;
    out.leased = !out.cursor.lease_id.nil() && out.cursor.expires_at > now;
    if (filter.filters() && out.oldest < out.next)
      apply_filter(filter, blocks, queue.name, out);
    visit(out);
  }
}

int64_t lag_us(const store& store, time_us now, queue_id queue,
               const position& pos) {
  if (pos.pending() == 0)
    return 0;
  if (pos.oldest + 1 == pos.next)
    return std::max<int64_t>(0, now - pos.last_at);
  auto block = stored_blocks{store, queue, pos.partition}.holding(pos.oldest);
  return block ? std::max<int64_t>(0, now - block->created_at()) : 0;
}

int64_t overdue_us(const queue_options& options, time_us now,
                   const position& pos, int64_t age_us) {
  auto overdue =
    age_us - std::max(options.delayed_processing, options.window_buffer) *
               domain::second_us;
  if (options.unordered) {
    const bool is_retrying = pos.leased && pos.cursor.retries > 0;
    overdue = std::min(overdue,
                       is_retrying ? 0 : now - held_until(pos.cursor, options));
  }
  return std::max<int64_t>(0, overdue);
}

uint64_t count_dead_letters(const store& store, queue_id queue) {
  uint64_t out = 0;
  each_row(store, key::dead_letters_of(queue), [&](auto, auto) { ++out; });
  return out;
}

std::vector<queue_record> queues_of(const store& store, const uuid& tenant) {
  std::vector<queue_record> out;
  each_row(store, key::queues_of(tenant), [&](auto, auto value) {
    out.push_back(stored_row<queue_record>(value));
  });
  return out;
}

std::optional<queue_record> queue_named(const store& store, const uuid& tenant,
                                        const std::string& name) {
  return read_row<queue_record>(store, key::queue(tenant, name));
}

} // namespace queen::actors::queries
