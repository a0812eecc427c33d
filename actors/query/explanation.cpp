#include "actors/query/explanation.hpp"

#include "actors/consumer_group/readers.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/partition/seek_gaps.hpp"
#include "actors/query/waiting_count.hpp"

#include <algorithm>

namespace queen::actors::queries {

using namespace domain;
using persistence::store;

namespace {

constexpr size_t partitions_max = 1000; // per reply

/// Also matches queues whose names only start with `name`.
std::string queue_prefix(const uuid& tenant,
                         const std::optional<std::string>& name) {
  return name ? key::queue(tenant, *name) : key::queues_of(tenant);
}

} // namespace

// -- one partition ------------------------------------------------------------

std::optional<held_partition>
hold_of(const queue_record& queue,
        const std::optional<group_record>& subscription,
        const group_position& position, const block_reader& blocks, time_us now,
        const persistence::payload_key_ptr& key) {
  auto& row = position.row;
  held_partition out;
  out.queue = queue.name;
  out.partition = row.name;
  out.pending = row.next - std::min(position.offset, row.next);
  if (out.pending == 0) {
    out.pending = row.next - row.first_deliverable();
    out.reason = hold_reason::older;
    return position.cursor || out.pending == 0 ? std::nullopt
                                               : std::optional{out};
  }
  auto first = position.offset; // the next message that the group would get
  if (subscription && !subscription->where.empty()) {
    filter_scope scope{queue.name, row.name,
                       position.cursor ? position.cursor->filter_floor : 0};
    auto matching = count_waiting(group_filter{*subscription, key}, blocks,
                                  scope, position.offset, row.next);
    if (matching.count == 0) {
      out.reason = hold_reason::filtered;
      return out;
    }
    out.pending = matching.count;
    out.approximate = matching.approximate;
    first = matching.first.value_or(first);
  }
  if (subscription && subscription->paused) {
    out.reason = hold_reason::paused;
    return out;
  }
  auto consider = [&](hold_reason reason, time_us until) {
    if (until <= std::max(now, out.until))
      return;
    out.reason = reason;
    out.until = until;
  };
  auto undelivered = position.offset;
  if (auto& cursor = position.cursor) {
    undelivered = std::max(undelivered, cursor->seen_below);
    if (!cursor->lease_id.nil())
      consider(hold_reason::leased, cursor->expires_at);
    consider(hold_reason::retry_delay, held_until(*cursor, queue.options));
    if (cursor->expires_at <= now)
      consider(hold_reason::retry_delay,
               expiry_backoff_end(*cursor, queue.options));
  }
  auto consider_age = [&](hold_reason reason, offset_t offset,
                          time_us seconds) {
    if (auto block = seconds > 0 ? blocks.holding(offset) : nullptr)
      consider(reason, block->created_at() + seconds * domain::second_us);
  };
  consider_age(hold_reason::delayed, first, queue.options.delayed_processing);
  // The window starts with the oldest undelivered message, whether or not the
  // filter accepts it, and never holds back a redelivery.
  if (first >= undelivered)
    consider_age(hold_reason::window, undelivered, queue.options.window_buffer);
  if (out.reason == hold_reason::leased)
    out.lease_id = position.cursor->lease_id;
  return out;
}

std::optional<held_partition>
hold_of(const store& store, time_us now, const queue_record& queue,
        const std::optional<group_record>& subscription,
        const position& progress) {
  group_position reader;
  reader.row.name = progress.name;
  reader.row.log_start = progress.start;
  reader.row.next = progress.next;
  reader.cursor = progress.cursor;
  reader.offset = std::max(progress.cursor.cursor, progress.start);
  return hold_of(queue, subscription, reader,
                 stored_blocks{store, queue.id, progress.partition}, now,
                 store.payload_key);
}

// -- all partitions -----------------------------------------------------------

position_scan::position_scan(const pop& command, time_us now)
  : group_(command.group), name_(command.queue),
    partition_(command.partition), labels_{command.name_space, command.task},
    queues_(queue_prefix(command.tenant, name_)) {
  if (group_ != queue_mode_group)
    initial_subscription_ = first_subscription(command, {}, now);
}

position_scan::position_scan(const move_group& command)
  : group_(command.group), name_(command.queue), partition_(command.partition),
    queues_(queue_prefix(command.tenant, name_)) {}

void position_scan::add(const store& store, std::string_view record) {
  auto queue = stored_row<queue_record>(record);
  if (name_ ? *name_ != queue.name
            : !selector_matches(labels_, labels_of(queue)))
    return;
  auto subscription = readers_of(store, queue)[group_];
  if (initial_subscription_ &&
      (!subscription || awaits_first_pop(subscription))) {
    subscription = resolve_start(store, queue, *initial_subscription_);
    // Every existing message predates it.
    subscription->since_index = UINT64_MAX;
  }
  auto prefix = key::partitions_of(queue.id);
  if (partition_) {
    auto id =
      read_row<uint64_t>(store, key::partition_by_name(queue.id, *partition_));
    if (!id)
      return;
    prefix = key::partition(queue.id, *id);
  }
  row_scan partitions{std::move(prefix)};
  remaining_.push_back(
    {std::move(queue), std::move(subscription), std::move(partitions)});
}

bool position_scan::visit_partition(const store& store, const queue_scan& entry,
                                    std::string_view row_key,
                                    std::string_view value,
                                    const visitor& visit) const {
  queue_id queue = 0;
  partition_id id = 0;
  auto row = stored_row<partition_row>(value);
  if (!key::parse_partition(row_key, queue, id))
    return true;
  group_position position;
  position.cursor =
    read_row<cursor_record>(store, key::cursor(queue, group_, id));
  position.offset = consumed_offset(entry.subscription, position.cursor, row,
                                    stored_blocks{store, queue, id});
  position.row = std::move(row);
  return visit(entry, id, position);
}

bool position_scan::step(const store& store, size_t& budget,
                         const visitor& visit) {
  if (!queues_.step(store, budget, [&](auto, auto value) {
        add(store, value);
        return true;
      }))
    return false;
  for (; !remaining_.empty(); remaining_.pop_front()) {
    auto& entry = remaining_.front();
    bool stopped = false;
    if (!entry.partitions.step(store, budget, [&](auto row_key, auto value) {
          charge(budget, seek_cost);
          stopped = !visit_partition(store, entry, row_key, value, visit);
          return !stopped;
        }))
      return false;
    if (stopped)
      return true;
  }
  return true;
}

bool pop_explanation::step(const store& store, size_t& budget) {
  return positions_.step(
    store, budget, [&](auto& queue, partition_id id, auto& position) {
      stored_blocks blocks{store, queue.record.id, id};
      // A filter is evaluated on each pending message.
      if (queue.subscription && !queue.subscription->where.empty())
        charge(budget, position.row.next -
                         std::min(position.offset, position.row.next));
      if (auto held = hold_of(queue.record, queue.subscription, position,
                              blocks, now_, store.payload_key)) {
        held->id = id;
        reply_.partitions.push_back(std::move(*held));
      }
      return reply_.partitions.size() < partitions_max;
    });
}

bool seek_preview::step(const store& store, size_t& budget) {
  reply_.gaps = find_seek_gaps(store, command_);
  return positions_.step(
    store, budget, [&](auto& queue, partition_id id, auto& position) {
      stored_blocks blocks{store, queue.record.id, id};
      auto target =
        target_of(command_, position.row, blocks).value_or(position.offset);
      ++reply_.partitions;
      reply_.redelivered += position.offset - std::min(position.offset, target);
      reply_.skipped += target - std::min(position.offset, target);
      return true;
    });
}

} // namespace queen::actors::queries
