#include "actors/query/queue_view.hpp"

#include <numeric>
#include <set>

namespace queen::actors::queries {

using namespace domain;

namespace {

/// Sums a consumer group's positions in one queue.
class group_backlog_sum {
public:
  group_backlog_sum(const persistence::store& store, time_us now,
                    const queue_record& queue, size_t blocks_max)
    : blocks_(store, queue.id), now_(now), options_(queue.options),
      blocks_left_(blocks_max) {}

  void add(const position& pos) {
    const auto pending = pos.pending(), leased = pos.leased_messages();
    sum_.cursors += pos.has_cursor;
    sum_.leases += pos.leased;
    sum_.has_acked = sum_.has_acked || pos.mark.has_released ||
                     (pos.has_cursor && pos.mark.consumed > pos.start);
    if (pending == 0)
      return;
    ++sum_.behind;
    sum_.lag += pending;
    sum_.processing += leased;
    sum_.approximate = sum_.approximate || pos.approximate;
    const auto oldest_at = pushed_at(pos, pos.oldest);
    sum_.lag_us = std::max(sum_.lag_us, now_ - oldest_at);
    sum_.late_us =
      std::max(sum_.late_us, overdue_us(options_, now_, pos, now_ - oldest_at));
    sum_.retrying_us =
      std::max(sum_.retrying_us, retrying_us(options_, pos, now_ - oldest_at));
    if (!pos.leased)
      horizon_ = std::min(horizon_, oldest_at - 1);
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
  /// Among positions of one kind of delay, later ones cannot raise an age.
  time_us horizon() const { return horizon_; }
  void reset_horizon() { horizon_ = INT64_MAX; }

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
  time_us horizon_ = INT64_MAX;
};

/// Adds the leased positions, and the others that can decide an age. The index
/// holds lower bounds of push times, so that is usually one of each section.
void add_oldest(const persistence::store& store,
                const queue_view::tallied& source, position_reader& positions,
                size_t limit, group_backlog_sum& sum) {
  const auto queue = source.view.tally().queue.id;
  const auto reader = source.reader.value_or(0);
  for (const auto& [partition, leased] : source.view.leases())
    if (leased.messages.contains(reader))
      sum.add(positions.at(partition, leased.row));
  for (const auto section :
       {status_section(reader, job_status::waiting),
        status_section(reader, job_status::retrying), delay_section(reader)}) {
    sum.reset_horizon();
    section_cursor rows{store, queue, section};
    for (size_t added = 0;
         added < limit && rows.valid() && rows.current().first <= sum.horizon();
         rows.next())
      if (const auto pos = positions.at(rows.current().second);
          pos && !pos->leased) {
        sum.add(*pos);
        ++added;
      }
  }
}

depth_totals totals_from(const queue_view::tallied& source) {
  const auto& tally = source.view.tally();
  const auto& sums = source.view.sums(source.reader);
  depth_totals out;
  out.partitions = tally.partitions;
  out.retained = tally.retained;
  out.removed = tally.removed;
  out.unread = tally.unread;
  out.pending = sums.pending;
  out.partitions_pending = out.partitions_ready = sums.behind;
  out.approximate = source.approximate;
  for (const auto& [partition, leased] : source.view.leases()) {
    const auto& row = leased.row;
    uint64_t pending = 0, processing = 0;
    for (size_t reader = 0; reader < tally.readers.size(); ++reader)
      if (reader == source.reader.value_or(reader))
        pending = std::max(
          pending,
          row.next - first_pending(row, tallied_mark(row, reader).consumed));
    for (const auto& [reader, messages] : leased.messages)
      if (reader == source.reader.value_or(reader))
        processing += messages;
    out.processing += processing;
    out.leased =
      std::min(out.pending, out.leased + std::min(pending, processing));
    if (pending != 0 && pending <= processing && out.partitions_ready != 0)
      --out.partitions_ready;
  }
  return out;
}

std::optional<group_record>
without_filter(std::optional<group_record> subscription) {
  if (subscription) {
    subscription->where.clear();
    subscription->older_filters.clear();
    subscription->where_since = 0;
  }
  return subscription;
}

} // namespace

queue_readers without_filters(queue_readers readers) {
  for (auto& [group, subscription] : readers)
    subscription = without_filter(std::move(subscription));
  return readers;
}

std::vector<size_t> queue_view::tallied::readers() const {
  std::vector<size_t> out(reader ? 1 : view.tally().readers.size());
  std::iota(out.begin(), out.end(), reader.value_or(0));
  return out;
}

queue_view::queue_view(const persistence::store& store, time_us now,
                       const queue_record& queue, queue_readers readers)
  : store_(store), now_(now), queue_(queue), readers_(std::move(readers)),
    tally_(tally_view::open(store, now, queue.id, readers_)) {}

std::optional<group_record>
queue_view::subscription(const std::string& group) const {
  const auto found = readers_.find(group);
  return found == readers_.end() ? std::nullopt : found->second;
}

position_reader
queue_view::unfiltered_positions(const std::string& group) const {
  return {store_, now_, queue_, group, without_filter(subscription(group))};
}

std::optional<queue_view::tallied> queue_view::find_unfiltered_tally(
  const std::optional<std::string>& group) const {
  if (!tally_)
    return std::nullopt;
  if (readers_.empty()) // any group would get all messages
    return tallied{*tally_, 0};
  const auto& tally = tally_->tally();
  tallied out{*tally_, group ? tally.find_reader(*group) : std::nullopt};
  if (group && !out.reader)
    return std::nullopt;
  for (const auto& [name, stored] : readers_)
    if ((!group || name == *group) && stored && !stored->where.empty() &&
        tally_->sums(tally.find_reader(name)).behind != 0)
      out.approximate = true;
  return out;
}

std::optional<queue_view::tallied>
queue_view::find_tally(const std::optional<std::string>& group) const {
  auto out = find_unfiltered_tally(group);
  if (out && out->approximate &&
      (!queue_.options.unordered ||
       out->view.sums(out->reader).behind <= filtered_jobs_max))
    return std::nullopt;
  return out;
}

depth_totals queue_view::totals(const std::optional<std::string>& group) const {
  if (const auto source = find_tally(group))
    return totals_from(*source);
  depth_totals out;
  for (partition_range slice{0, 16'384};;) {
    const auto depths = group ? depth_of(store_, now_, queue_, group, slice)
                              : depth_for(store_, now_, queue_,
                                          or_default_reader(readers_), slice);
    for (const auto& depth : depths)
      out.add(depth);
    if (depths.size() < slice.limit)
      return out;
    slice.first = depths.back().partition + 1;
  }
}

group_backlog queue_view::backlog(const std::string& group,
                                  partition_range range,
                                  size_t blocks_max) const {
  const auto stored = subscription(group);
  group_backlog_sum sum{store_, now_, queue_, blocks_max};
  const auto source = find_tally(group);
  if (source) {
    auto positions = unfiltered_positions(group);
    add_oldest(store_, *source, positions, range.limit, sum);
  } else {
    each_position(
      store_, now_, queue_, group, stored,
      [&](const position& pos) { sum.add(pos); }, range);
  }
  auto out = sum.sum();
  out.paused = stored && stored->paused;
  out.approximate =
    out.approximate || (source ? source->approximate : range.first != 0);
  if (source) {
    const auto& sums = source->view.sums(source->reader);
    out.lag = sums.pending;
    out.behind = sums.behind;
    out.cursors = sums.cursors;
    out.has_acked = sums.acked != 0;
  }
  return out;
}

void queue_view::each_pending(const std::string& group, const time_us& horizon,
                              const position_visitor& visit) const {
  const auto source = find_tally(group);
  if (!source)
    return each_position(store_, now_, queue_, group, subscription(group),
                         visit);
  position_reader positions{store_, now_, queue_, group, subscription(group)};
  for (const auto status : {job_status::retrying, job_status::waiting})
    for (section_cursor rows{
           store_, queue_.id,
           status_section(source->reader.value_or(0), status)};
         rows.valid() && rows.current().first <= horizon; rows.next())
      if (const auto pos = positions.at(rows.current().second))
        visit(*pos);
}

void queue_view::sample_pending(const std::string& group, size_t limit,
                                const position_visitor& visit) const {
  const auto source = find_tally(group);
  if (!source)
    return;
  const auto reader = source->reader.value_or(0);
  std::set<partition_id> sample;
  for (const auto section :
       {status_section(reader, job_status::waiting),
        status_section(reader, job_status::retrying), delay_section(reader)}) {
    section_cursor rows{store_, queue_.id, section};
    for (size_t read = 0; read < limit && rows.valid(); ++read, rows.next())
      sample.insert(rows.current().second);
    if (rows.valid())
      rows.seek_last();
    if (rows.valid())
      sample.insert(rows.current().second);
  }
  position_reader positions{store_, now_, queue_, group, subscription(group)};
  for (const auto partition : sample)
    if (const auto pos = positions.at(partition))
      visit(*pos);
}

} // namespace queen::actors::queries
