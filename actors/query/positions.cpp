#include "actors/query/positions.hpp"

#include "actors/domain/tally.hpp"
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

int64_t delivery_delay_us(const queue_options& options) {
  return std::max(options.delayed_processing, options.window_buffer) *
         domain::second_us;
}

} // namespace

uint64_t position::pending() const {
  return next - std::clamp(cursor.cursor, start, next) - filtered_out;
}

uint64_t position::leased_messages() const {
  return leased ? leased_count(cursor, start) - leased_filtered_out : 0;
}

position_reader::position_reader(const store& store, time_us now,
                                 const queue_record& queue, std::string group,
                                 std::optional<group_record> subscription)
  : now_(now), queue_(queue), group_(std::move(group)),
    subscription_(std::move(subscription)),
    filter_(subscription_ ? group_filter{*subscription_, store.payload_key}
                          : group_filter{group_}),
    partitions_(store, key::partitions_of(queue.id)),
    cursors_(store, key::cursors_of(queue.id, group_)),
    blocks_(store, queue.id) {}

std::optional<position> position_reader::at(partition_id partition) {
  const auto row = partitions_.find(key::partition(queue_.id, partition));
  return row ? std::optional{at(partition, *row)} : std::nullopt;
}

position position_reader::at(partition_id partition, const partition_row& row) {
  auto cursor = cursors_.find(key::cursor(queue_.id, group_, partition));
  auto& blocks = blocks_.select(partition);
  position out;
  out.partition = partition;
  out.name = row.name;
  out.cancelled_end = row.cancelled_end;
  out.start = row.log_start;
  out.next = row.next;
  out.last_at = row.last_at;
  out.mark = mark_of_reader(subscription_, cursor, queue_.options, row, blocks);
  out.has_cursor = cursor.has_value();
  if (cursor)
    out.cursor = std::move(*cursor);
  out.cursor.cursor = std::max(out.mark.consumed, row.cancelled_end);
  out.oldest = first_pending(row, out.mark.consumed);
  out.leased = has_live_lease(out.cursor, now_);
  out.status = status_of_job(row, out.mark, out.leased, now_);
  if (filter_.filters() && out.oldest < out.next)
    apply_filter(filter_, blocks, queue_.name, out);
  if (out.filtered_out != 0 && out.pending() == 0)
    out.status = job_status::skipped;
  return out;
}

void each_position(const store& store, time_us now, const queue_record& queue,
                   const std::string& group,
                   const std::optional<group_record>& subscription,
                   const position_visitor& visit, partition_range range) {
  position_reader positions{store, now, queue, group, subscription};
  for (auto rows = scan_prefix(store, key::partitions_of(queue.id),
                               key::partition(queue.id, range.first));
       rows->valid() && range.limit > 0; rows->next(), --range.limit) {
    queue_id owner = 0;
    partition_id partition = 0;
    require_key(key::parse_partition(rows->key(), owner, partition));
    visit(positions.at(partition, stored_row<partition_row>(rows->value())));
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
  auto overdue = age_us - delivery_delay_us(options);
  if (options.unordered) {
    auto since = held_until(pos.cursor, options);
    if (pos.leased && pos.cursor.held_since != 0)
      since = pos.cursor.held_since;
    else if (pos.leased && pos.cursor.retries > 0)
      since = now; // leases of earlier releases record no start
    overdue = std::min(overdue, now - since);
  }
  return std::max<int64_t>(0, overdue);
}

int64_t retrying_us(const queue_options& options, const position& pos,
                    int64_t age_us) {
  const auto& cursor = pos.cursor;
  const bool has_failed = cursor.cursor < cursor.seen_below &&
                          (!pos.leased || cursor.redeliveries > 1);
  return options.unordered && has_failed
           ? std::max<int64_t>(0, age_us - delivery_delay_us(options))
           : 0;
}

int64_t failing_us(const store& store, time_us now, queue_id queue,
                   const std::string& group, int64_t longest_retry_us) {
  if (longest_retry_us == 0)
    return 0;
  constexpr size_t cursors_max = 1024;
  auto out = longest_retry_us;
  const auto prefix = key::cursors_of(queue, group);
  const auto end = key::prefix_end(prefix);
  const auto rows = store.scan(prefix, end);
  rows->seek_for_prev(end);
  for (size_t read = 0; read < cursors_max && rows->valid();
       ++read, rows->prev())
    if (const auto ended = stored_row<cursor_record>(rows->value()).end;
        ended && ended->status == job_status::completed)
      out = std::min(out, now - ended->at);
  return std::max<int64_t>(0, out);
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
