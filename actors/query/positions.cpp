#include "actors/query/positions.hpp"

#include "actors/consumer_group/subscriptions.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/query/first_positions.hpp"
#include "actors/query/waiting_count.hpp"

#include <algorithm>

namespace queen::actors::browse {

using namespace domain;
using persistence::store;

namespace {

template <class Visit>
void first_rows(const store& from, const std::string& prefix, size_t most,
                Visit visit) {
  auto rows = from.scan(prefix, key::prefix_end(prefix));
  for (rows->seek(prefix); rows->valid() && most > 0; rows->next(), --most)
    visit(rows->key(), rows->value());
}

template <class Visit>
void each_row(const store& from, const std::string& prefix, Visit visit) {
  first_rows(from, prefix, SIZE_MAX, visit);
}

void apply_filter(const group_filter& filter, const block_reader& blocks,
                  std::string_view queue, position& at) {
  filter_scope scope{queue, at.name, at.cursor.filter_floor};
  if (auto leased = at.leased_messages(); leased > 0) {
    auto end = at.cursor.batch_end;
    at.leased_not_taken =
      leased - count_waiting(filter, blocks, scope, end - leased, end).count;
  }
  auto taken = count_waiting(filter, blocks, scope, at.oldest, at.next);
  at.not_taken = at.next - at.oldest - taken.count;
  at.oldest = taken.first.value_or(at.next);
  at.approximate = taken.approximate;
}

} // namespace

uint64_t position::pending() const {
  return next - std::clamp(cursor.cursor, start, next) - not_taken;
}

uint64_t position::leased_messages() const {
  auto from = std::max({cursor.cursor, cursor.batch_start, start});
  return leased && cursor.batch_end > from
           ? cursor.batch_end - from - leased_not_taken
           : 0;
}

void each_position(const store& from, time_us now, const queue_record& queue,
                   const std::string& group,
                   const std::optional<group_record>& subscription, reach which,
                   const std::function<void(const position&)>& visit) {
  first_positions(from, now, queue, group, subscription, which, SIZE_MAX,
                  visit);
}

void first_positions(const store& from, time_us now, const queue_record& queue,
                     const std::string& group,
                     const std::optional<group_record>& subscription,
                     reach which, size_t most,
                     const std::function<void(const position&)>& visit) {
  auto filter = subscription ? group_filter{*subscription, from.payload_key}
                             : group_filter{group};
  // Both tables are in the order of partitions, so one pass over each will do.
  auto cursors = key::cursors_of(queue.id, group);
  auto at = from.scan(cursors, key::prefix_end(cursors));
  at->seek(cursors);
  auto partitions = key::partitions_of(queue.id);
  first_rows(from, partitions, most, [&](auto row_key, auto value) {
    position out;
    queue_id of = 0;
    auto row = stored_row<partition_row>(value);
    if (!key::parse_partition(row_key, of, out.partition))
      return;
    auto own = key::cursor(queue.id, group, out.partition);
    while (at->valid() && at->key() < own)
      at->next();
    if (at->valid() && at->key() == own) {
      out.read = true;
      out.cursor = stored_row<cursor_record>(at->value());
    }
    if (!out.read && which == reach::read_partitions)
      return;
    stored_blocks blocks{from, queue.id, out.partition};
    if (!out.read)
      out.cursor.cursor =
        subscription ? start_of(*subscription, row, blocks) : row.log_start;
    out.name = row.name;
    out.start = row.log_start;
    out.next = row.next;
    out.leased = !out.cursor.lease_id.nil() && out.cursor.expires_at > now;
    out.oldest = std::clamp(out.cursor.cursor, out.start, out.next);
    if (filter.filters() && out.oldest < out.next)
      apply_filter(filter, blocks, queue.name, out);
    visit(out);
  });
}

int64_t lag_us(const store& from, time_us now, queue_id queue,
               const position& of) {
  if (of.pending() == 0)
    return 0;
  auto block = stored_blocks{from, queue, of.partition}.holding(of.oldest);
  return block ? std::max<int64_t>(0, now - block->created_at()) : 0;
}

uint64_t count_dead_letters(const store& from, queue_id queue) {
  uint64_t out = 0;
  each_row(from, key::dead_letters_of(queue), [&](auto, auto) { ++out; });
  return out;
}

std::vector<queue_record> queues_of(const store& from, const uuid& tenant) {
  std::vector<queue_record> out;
  each_row(from, key::queues_of(tenant), [&](auto, auto value) {
    out.push_back(stored_row<queue_record>(value));
  });
  return out;
}

std::optional<queue_record> queue_named(const store& from, const uuid& tenant,
                                        const std::string& name) {
  return read_row<queue_record>(from, key::queue(tenant, name));
}

std::optional<group_record> subscription_of(const store& from,
                                            const queue_record& queue,
                                            const std::string& group) {
  if (auto own = stored_subscription(from, queue.tenant, queue.name, group))
    return own;
  return labelled_subscription(from, queue.tenant, queue.name, labels_of(queue),
                               group);
}

std::map<std::string, std::optional<group_record>>
groups_of(const store& from, const queue_record& queue) {
  std::map<std::string, std::optional<group_record>> out;
  each_row(from, key::groups_of(queue.tenant, queue.name),
           [&](auto, auto value) {
             auto record = stored_row<group_record>(value);
             auto name = record.group;
             out[std::move(name)] = std::move(record);
           });
  for (auto& asked : found_by(labels_of(queue)))
    each_row(from, key::groups_of(queue.tenant, name_of(asked)),
             [&](auto, auto value) {
               auto group = stored_row<group_record>(value).group;
               if (!out.contains(group))
                 out[group] = subscription_of(from, queue, group);
             });
  // A million partitions have as many cursors of a group: one is enough.
  auto all = key::cursors_of_queue(queue.id);
  auto rows = from.scan(all, key::prefix_end(all));
  for (rows->seek(all); rows->valid();) {
    queue_id of = 0;
    partition_id partition = 0;
    std::string group;
    if (!key::parse_cursor(rows->key(), of, group, partition)) {
      rows->next();
      continue;
    }
    rows->seek(key::prefix_end(key::cursors_of(queue.id, group)));
    out.try_emplace(std::move(group));
  }
  return out;
}

} // namespace queen::actors::browse
