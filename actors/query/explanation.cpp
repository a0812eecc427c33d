#include "actors/query/explanation.hpp"

#include "actors/consumer_group/subscriptions.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/query/waiting_count.hpp"

#include <algorithm>

namespace queen::actors::queries {

using namespace domain;
using persistence::store;

namespace {

constexpr size_t partitions_max = 1000; // in one answer
constexpr time_us second = 1'000'000;

} // namespace

// -- one partition ------------------------------------------------------------

std::optional<held_partition>
hold_of(const queue_record& queue,
        const std::optional<group_record>& subscription,
        const group_position& where, const block_reader& blocks, time_us now,
        const persistence::payload_key_ptr& key) {
  auto& row = where.row;
  held_partition out;
  out.queue = queue.name;
  out.partition = row.name;
  out.pending = row.next - std::min(where.at, row.next);
  if (out.pending == 0) {
    out.pending = row.next - row.log_start;
    out.why = hold::older;
    return where.cursor || out.pending == 0 ? std::nullopt : std::optional{out};
  }
  if (subscription && !subscription->where.empty()) {
    filter_scope scope{queue.name, row.name,
                       where.cursor ? where.cursor->filter_floor : 0};
    auto taken = count_waiting(group_filter{*subscription, key}, blocks, scope,
                               where.at, row.next);
    if (taken.count == 0) {
      out.why = hold::filtered;
      return out;
    }
    out.pending = taken.count;
    out.approximate = taken.approximate;
  }
  if (subscription && subscription->paused) {
    out.why = hold::paused;
    return out;
  }
  auto consider = [&](hold why, time_us until) {
    if (until <= std::max(now, out.until))
      return;
    out.why = why;
    out.until = until;
  };
  bool came_before = false;
  if (auto& cursor = where.cursor) {
    came_before = where.at < cursor->seen_below;
    if (!cursor->lease_id.nil())
      consider(hold::leased, cursor->expires_at);
    consider(hold::retry_delay, held_until(*cursor, queue.options));
  }
  if (auto next = blocks.holding(where.at)) {
    auto at = next->created_at();
    consider(hold::delayed, at + queue.options.delayed_processing * second);
    if (!came_before)
      consider(hold::window, at + queue.options.window_buffer * second);
  }
  if (out.why == hold::leased)
    out.lease_id = where.cursor->lease_id;
  return out;
}

// -- all of them --------------------------------------------------------------

position_walk::position_walk(const pop& what, time_us now)
  : group_(what.group), name_(what.queue),
    partition_(what.partition), asked_{what.name_space, what.task},
    queues_(key::queues_of(what.tenant)) {
  if (group_ != queue_mode_group)
    first_ = first_subscription(what, {}, now);
}

position_walk::position_walk(const move_group& what)
  : group_(what.group), name_(what.queue), partition_(what.partition),
    queues_(key::queues_of(what.tenant)) {}

void position_walk::add(const store& from, std::string_view record) {
  auto queue = stored_row<queue_record>(record);
  if (name_ ? *name_ != queue.name : !finds(asked_, labels_of(queue)))
    return;
  auto subscription =
    stored_subscription(from, queue.tenant, queue.name, group_);
  if (!subscription && group_ != queue_mode_group)
    subscription = labelled_subscription(from, queue.tenant, queue.name,
                                         labels_of(queue), group_);
  if (!subscription && first_) {
    subscription = first_;
    subscription->since_index = UINT64_MAX; // what is there came before
  }
  row_walk partitions{key::partitions_of(queue.id)};
  left_.push_back(
    {std::move(queue), std::move(subscription), std::move(partitions)});
}

bool position_walk::look(const store& from, const queue& of,
                         std::string_view row_key, std::string_view value,
                         const visitor& visit) const {
  queue_id queue = 0;
  partition_id id = 0;
  auto row = stored_row<partition_row>(value);
  if (!key::parse_partition(row_key, queue, id) ||
      (partition_ && *partition_ != row.name))
    return true;
  group_position where;
  if (auto read = read_row<cursor_record>(from, key::cursor(queue, group_, id)))
    where.cursor = *read;
  where.at = row.log_start;
  if (where.cursor)
    where.at = std::max(where.at, where.cursor->cursor);
  else if (of.subscription)
    where.at = start_of(*of.subscription, row, stored_blocks{from, queue, id});
  where.row = std::move(row);
  return visit(of, id, where);
}

bool position_walk::go_on(const store& from, size_t& rows,
                          const visitor& visit) {
  if (!queues_.go_on(from, rows, [&](auto, auto value) {
        add(from, value);
        return true;
      }))
    return false;
  for (; !left_.empty(); left_.pop_front()) {
    auto& of = left_.front();
    bool enough = false;
    if (!of.partitions.go_on(from, rows, [&](auto row_key, auto value) {
          enough = !look(from, of, row_key, value, visit);
          return !enough;
        }))
      return false;
    if (enough)
      return true;
  }
  return true;
}

bool explanation::go_on(const store& from, size_t& rows) {
  return positions_.go_on(
    from, rows, [&](auto& queue, partition_id id, auto& where) {
      stored_blocks blocks{from, queue.record.id, id};
      if (auto held = hold_of(queue.record, queue.subscription, where, blocks,
                              now_, from.payload_key)) {
        held->id = id;
        out_.partitions.push_back(std::move(*held));
      }
      return out_.partitions.size() < partitions_max;
    });
}

bool seek_preview::go_on(const store& from, size_t& rows) {
  return positions_.go_on(
    from, rows, [&](auto& queue, partition_id id, auto& where) {
      stored_blocks blocks{from, queue.record.id, id};
      auto to = target_of(what_, where.row, blocks).value_or(where.at);
      ++out_.partitions;
      out_.again += where.at - std::min(where.at, to);
      out_.skipped += to - std::min(where.at, to);
      return true;
    });
}

} // namespace queen::actors::queries
