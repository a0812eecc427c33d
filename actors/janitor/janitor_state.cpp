#include "actors/janitor/janitor_state.hpp"

#include "actors/domain/stored_rows.hpp"

#include <algorithm>

namespace queen::actors {

using namespace domain;

namespace {

constexpr time_us second = 1000000;

// A step takes about two milliseconds of one actor's turn; where more is due,
// the next one comes after ten times that.
constexpr size_t partitions_a_step = 64;
constexpr uint32_t rows_a_step = 1024;
constexpr size_t leases_a_step = 256;
constexpr time_us between_steps = 20000;

// Leases end one by one, by their last ack or the next claim: what is left over
// is little and not in a hurry.
constexpr time_us between_lease_walks = 60 * second;
// A new leader lets a lease last longer than its row says, by how much clocks
// may differ.
constexpr time_us lease_grace = 10 * second;

// A partition that goes on growing, or waits for a slow group, is looked at
// again after a sixteenth of its oldest message's age. So one is looked at some
// hundred times in its life, whatever its length.
constexpr time_us age_parts = 16;
constexpr time_us pause_max = 3600 * second;

time_us shortest(time_us a, time_us b) {
  return a == 0 || (b != 0 && b < a) ? b : a;
}

/// Where a group is: it wants nothing before this offset any more.
offset_t passed_by(const group_progress& group, const partition_row& row,
                   const block_reader& blocks) {
  if (group.cursor)
    return group.cursor->cursor;
  return group.subscription ? start_of(*group.subscription, row, blocks)
                            : row.log_start;
}

} // namespace

time_us message_ages::first() const {
  return shortest(any, passed);
}

message_ages ages_of(const queue_options& options) {
  message_ages out;
  out.any = options.max_wait_time_seconds * second;
  if (options.retention_enabled) {
    out.any = shortest(out.any, options.retention_seconds * second);
    out.passed = options.completed_retention_seconds * second;
  }
  out.known = recognised_seconds(options) * second;
  return out;
}

trim_partition janitor_state::judge(const block_reader& blocks,
                                    const partition_row& row,
                                    const message_ages& ages,
                                    const std::vector<group_progress>& groups,
                                    time_us interval, time_us now) {
  // The first offset in [from, to) that is younger than `age`.
  auto younger = [&](time_us age, offset_t from, offset_t to) {
    return first_offset_where(
      from, to, [&](offset_t offset) { return blocks.holding(offset); },
      [&](auto& block) { return block.created_at() > now - age; });
  };
  trim_partition out;
  out.next = row.next;
  out.upto = row.log_start;
  if (ages.any != 0)
    out.upto = younger(ages.any, out.upto, row.next);
  if (ages.passed != 0 && !groups.empty()) {
    auto passed = row.next;
    for (auto& group : groups)
      passed = std::min(passed, passed_by(group, row, blocks));
    if (passed > out.upto)
      out.upto = younger(ages.passed, out.upto, passed);
  }
  // A batch that is out keeps its rows: its messages may become dead letters.
  auto free = out.upto;
  for (auto& group : groups)
    if (group.cursor && !group.cursor->lease_id.nil() &&
        group.cursor->expires_at + lease_grace > now)
      free = std::min(free, group.cursor->batch_start);
  out.rows_from = row.rows_from;
  if (free > row.rows_from)
    out.rows_from = younger(ages.known, row.rows_from, free);

  time_us again_at = INT64_MAX;
  auto consider = [&](offset_t oldest, time_us age) {
    auto block = blocks.holding(oldest);
    if (!block)
      return;
    auto part = (now - block->created_at()) / age_parts;
    auto pause = std::max(interval, std::min(part, pause_max));
    again_at =
      std::min(again_at, std::max(block->created_at() + age, now + pause));
  };
  if (out.upto < row.next)
    consider(out.upto, ages.first());
  if (out.rows_from < out.upto)
    consider(out.rows_from, ages.known);
  out.list_at = again_at - ages.first();
  return out;
}

janitor_state::janitor_state(const persistence::store& store, time_us interval,
                             time_us now)
  : store_(store), interval_(interval), next_step_(now) {
  auto all = key::all_queues();
  auto rows = store_.scan(all, key::prefix_end(all));
  for (rows->seek(all); rows->valid(); rows->next())
    configure(stored_row<queue_record>(rows->value()), now);
}

void janitor_state::configure(const queue_record& record, time_us now) {
  auto ages = ages_of(record.options);
  if (ages.first() == 0)
    queues_.erase(record.id);
  else
    queues_[record.id] = {record.tenant, record.name, labels_of(record), ages,
                          now};
}

void janitor_state::applied(const applied_entry& entry, time_us now) {
  for (auto& record : entry.queues)
    configure(record, now);
  for (auto id : entry.erased_queues)
    queues_.erase(id);
}

std::vector<effect> janitor_state::step(time_us now) {
  std::vector<effect> out;
  bool more = end_rows(now, out);
  if (leases_at_ <= now)
    more = end_leases(now, out) || more;
  // A queue with much to do does not hold up the others: after it they come
  // first.
  size_t room = partitions_a_step;
  auto at = queues_.lower_bound(turn_);
  for (size_t i = 0; i < queues_.size(); ++i, ++at) {
    if (at == queues_.end())
      at = queues_.begin();
    if (at->second.look_at > now)
      continue;
    if (!look_at(at->first, at->second, now, room, out)) {
      turn_ = at->first + 1;
      more = true;
      break;
    }
  }
  next_step_ = now + (more ? std::min(between_steps, interval_) : interval_);
  return out;
}

// -- messages -----------------------------------------------------------------

std::vector<group_progress> janitor_state::groups_of(queue_id id,
                                                     const queue& which) const {
  std::map<std::string, group_record> by_name;
  auto each = [&](const std::string& subscribed_to, auto take) {
    auto all = key::groups_of(which.tenant, subscribed_to);
    auto rows = store_.scan(all, key::prefix_end(all));
    for (rows->seek(all); rows->valid(); rows->next()) {
      auto record = stored_row<group_record>(rows->value());
      take(record);
    }
  };
  // As `labelled_subscription` has it: the oldest counts, and one of the
  // queue's own before all.
  for (auto& asked : found_by(which.labels))
    each(name_of(asked), [&](group_record& found) {
      auto [known, fresh] = by_name.try_emplace(found.group, found);
      if (!fresh && found.created_at < known->second.created_at)
        known->second = std::move(found);
    });
  each(which.name,
       [&](group_record& own) { by_name[own.group] = std::move(own); });
  std::vector<group_progress> out;
  for (auto& [name, subscription] : by_name)
    out.push_back({std::move(subscription), std::nullopt});
  // Queue mode has no subscription: it reads the queue when it has ever read
  // of it.
  auto cursors = key::cursors_of(id, queue_mode_group);
  auto rows = store_.scan(cursors, key::prefix_end(cursors));
  rows->seek(cursors);
  if (rows->valid())
    out.push_back({});
  return out;
}

/// False when there was no room for all that is due.
bool janitor_state::look_at(queue_id id, queue& which, time_us now,
                            size_t& room, std::vector<effect>& out) const {
  auto groups = groups_of(id, which);
  auto all = key::aging_of(id);
  auto rows = store_.scan(all, key::prefix_end(all));
  auto first = which.ages.first();
  auto next = now; // of what is listed from now on
  for (rows->seek(all); rows->valid(); rows->next()) {
    queue_id queue = 0;
    time_us since = 0;
    partition_id partition = 0;
    if (!key::parse_aging(rows->key(), queue, since, partition))
      continue;
    if (since + first > now) {
      next = std::min(next, since);
      break;
    }
    if (room == 0)
      return false;
    --room;
    stored_blocks blocks{store_, id, partition};
    auto row = blocks.row();
    if (!row)
      continue;
    for (auto& group : groups) {
      auto name = group.subscription
                    ? std::string_view{group.subscription->group}
                    : queue_mode_group;
      group.cursor =
        read_row<cursor_record>(store_, key::cursor(id, name, partition));
    }
    auto trim = judge(blocks, *row, which.ages, groups, interval_, now);
    trim.queue = id;
    trim.partition = partition;
    next = std::min(next, trim.list_at);
    out.push_back(trim);
  }
  which.look_at = std::max(next + first, now + interval_);
  return true;
}

// -- rows that end ------------------------------------------------------------

bool janitor_state::end_rows(time_us now, std::vector<effect>& out) const {
  auto all = key::all_endings();
  auto rows = store_.scan(all, key::ending(now + 1, ""));
  rows->seek(all);
  if (!rows->valid())
    return false;
  out.push_back(domain::end_rows{rows_a_step});
  return true;
}

/// True when the walk has not come to the end of them.
bool janitor_state::end_leases(time_us now, std::vector<effect>& out) {
  auto all = key::all_leases();
  auto rows = store_.scan(all, key::prefix_end(all));
  rows->seek(std::max(all, lease_position_));
  for (size_t i = 0; i < leases_a_step && rows->valid(); ++i, rows->next()) {
    domain::end_lease end;
    auto row = stored_row<lease_row>(rows->value());
    if (!key::parse_lease(rows->key(), end.lease, end.partition))
      continue;
    auto cursor = read_row<cursor_record>(
      store_, key::cursor(row.queue, row.group, end.partition));
    if (!cursor || cursor->lease_id != end.lease ||
        cursor->expires_at + lease_grace <= now)
      out.push_back(end);
  }
  bool more = rows->valid();
  lease_position_ = more ? std::string{rows->key()} : std::string{};
  leases_at_ = more ? now : now + between_lease_walks;
  return more;
}

} // namespace queen::actors
