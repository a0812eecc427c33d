#include "actors/query/explanation.hpp"
#include "actors/query/long_read.hpp"
#include "actors/query/positions.hpp"

#include "actors/domain/stored_rows.hpp"

#include <deque>
#include <map>

namespace queen::actors::queries {

using namespace domain;
using persistence::store;

namespace {

constexpr size_t detail_max = 1000; // partitions per reply

// -- queues -------------------------------------------------------------------

/// Counts one queue's messages by state.
class queue_count {
public:
  queue_count(queue_record record, time_us now, bool detailed)
    : now_(now), detailed_(detailed),
      cursors_(key::cursors_of_queue(record.id)),
      partitions_(key::partitions_of(record.id)),
      dead_letters_(key::dead_letters_of(record.id)) {
    reply_.queue = std::move(record);
  }

  bool step(const store& store, size_t& budget);
  queue_summary take() { return std::move(reply_); }

private:
  struct progress {      // of all groups in one partition
    offset_t cursor = 0; // the lowest
    uint64_t leased = 0; // messages under a live lease
    size_t groups = 0;   // that have a cursor
  };
  void add_cursor(std::string_view row_key, std::string_view value);
  void add_partition(const store& store, std::string_view row_key,
                     std::string_view value, size_t& budget);
  offset_t lowest_start(const store& store, partition_id id,
                        const partition_row& row, bool has_cursors) const;

  time_us now_;
  bool detailed_;
  row_scan cursors_, partitions_, dead_letters_;
  std::optional<queue_readers> groups_;
  std::map<partition_id, progress> progress_;
  queue_summary reply_;
};

void queue_count::add_cursor(std::string_view row_key, std::string_view value) {
  queue_id queue = 0;
  partition_id partition = 0;
  std::string group;
  auto row = stored_row<cursor_record>(value);
  if (!key::parse_cursor(row_key, queue, group, partition))
    return;
  auto [entry, inserted] =
    progress_.try_emplace(partition, progress{row.cursor, 0});
  auto& groups = entry->second;
  ++groups.groups;
  groups.cursor = std::min(groups.cursor, row.cursor);
  if (!row.lease_id.nil() && row.expires_at > now_)
    groups.leased += row.batch_end - std::max(row.cursor, row.batch_start);
}

/// Returns the lowest start offset of the groups that have no cursor in the
/// partition.
offset_t queue_count::lowest_start(const store& store, partition_id id,
                                   const partition_row& row,
                                   bool has_cursors) const {
  auto lowest = row.next;
  stored_blocks blocks{store, reply_.queue.id, id};
  for (auto& [group, subscription] : *groups_)
    if (!has_cursors || !read_row<cursor_record>(
                          store, key::cursor(reply_.queue.id, group, id)))
      lowest = std::min(
        lowest, consumed_offset(subscription, std::nullopt, row, blocks));
  return lowest;
}

void queue_count::add_partition(const store& store, std::string_view row_key,
                                std::string_view value, size_t& budget) {
  queue_id queue = 0;
  partition_counts counts;
  auto row = stored_row<partition_row>(value);
  if (!key::parse_partition(row_key, queue, counts.id))
    return;
  counts.name = row.name;
  counts.log_start = row.log_start;
  counts.next = row.next;
  // Extracting spreads the cost of freeing the map over the slices.
  auto entry = progress_.extract(counts.id);
  auto groups = entry ? entry.mapped() : progress{row.next};
  if (groups.cursor > row.log_start && groups.groups < groups_->size()) {
    // Only a subscription or another group's cursor can cause a read.
    if (groups_->size() > 1 || groups_->begin()->second)
      charge(budget, seek_cost * groups_->size());
    groups.cursor = std::min(
      groups.cursor, lowest_start(store, counts.id, row, groups.groups > 0));
  }
  auto consumed = std::clamp(groups.cursor, row.log_start, row.next);
  auto unconsumed = row.next - consumed;
  counts.completed = consumed - row.log_start;
  // Several groups may have leased the same message.
  counts.processing = std::min<uint64_t>(unconsumed, groups.leased);
  counts.pending = unconsumed - counts.processing;
  ++reply_.partitions;
  reply_.messages += row.next - row.log_start;
  reply_.pending += counts.pending;
  reply_.processing += counts.processing;
  reply_.completed += counts.completed;
  if (detailed_ && reply_.detail.size() < detail_max)
    reply_.detail.push_back(std::move(counts));
}

bool queue_count::step(const store& store, size_t& budget) {
  if (!groups_)
    groups_ = or_default_reader(readers_of(store, reply_.queue));
  return cursors_.step(store, budget, [this](auto row_key, auto value) {
    add_cursor(row_key, value);
    return true;
  }) && partitions_.step(store, budget, [&](auto row_key, auto value) {
    add_partition(store, row_key, value, budget);
    return true;
  }) && dead_letters_.step(store, budget, [this](auto, auto) {
    ++reply_.dead_letter;
    return true;
  });
}

class queue_list final : public long_read {
public:
  queue_list(const list_queues& command, time_us now)
    : now_(now), queues_(key::queues_of(command.tenant)) {}

  bool step(const store& store, size_t& budget) override {
    if (!queues_.step(store, budget, [this](auto, auto value) {
          remaining_.emplace_back(stored_row<queue_record>(value), now_, false);
          return true;
        }))
      return false;
    for (; !remaining_.empty(); remaining_.pop_front()) {
      if (!remaining_.front().step(store, budget))
        return false;
      reply_.queues.push_back(remaining_.front().take());
    }
    return true;
  }
  reply take() override { return std::move(reply_); }

private:
  time_us now_;
  row_scan queues_;
  std::deque<queue_count> remaining_;
  list_queues_reply reply_;
};

class queue_description final : public long_read {
public:
  queue_description(const describe_queue& command, time_us now)
    : command_(command), now_(now) {}

  bool step(const store& store, size_t& budget) override {
    if (!std::exchange(started_, true))
      if (auto record = read_row<queue_record>(
            store, key::queue(command_.tenant, command_.queue)))
        count_.emplace(std::move(*record), now_, true);
    return !count_ || count_->step(store, budget);
  }
  reply take() override {
    describe_queue_reply out;
    if (count_)
      out.queue = count_->take();
    return out;
  }

private:
  describe_queue command_;
  time_us now_;
  bool started_ = false;
  std::optional<queue_count> count_;
};

// -- dead letters -------------------------------------------------------------

class dead_letter_list final : public long_read {
public:
  dead_letter_list(const list_dead_letters& command, uint64_t bytes_max)
    : command_(command), bytes_left_(bytes_max),
      queues_(key::queues_of(command.tenant)) {}

  bool step(const store& store, size_t& budget) override {
    if (!queues_.step(store, budget, [this](auto, auto value) {
          auto record = stored_row<queue_record>(value);
          if (!command_.queue || *command_.queue == record.name)
            remaining_.push_back(
              {record.name, row_scan{key::dead_letters_of(record.id)}});
          return true;
        }))
      return false;
    for (; !remaining_.empty(); remaining_.pop_front())
      if (!remaining_.front().rows.step(store, budget,
                                        [this](auto, auto value) {
                                          add(value);
                                          return true;
                                        }))
        return false;
    return true;
  }
  reply take() override { return std::move(reply_); }

private:
  struct queue_scan {
    std::string name;
    row_scan rows;
  };
  void add(std::string_view value);

  list_dead_letters command_;
  uint64_t bytes_left_;
  row_scan queues_;
  std::deque<queue_scan> remaining_;
  dead_letters_reply reply_;
};

void dead_letter_list::add(std::string_view value) {
  auto row = stored_row<dead_letter_row>(value);
  if (command_.group && *command_.group != row.group)
    return;
  auto position = reply_.total++;
  if (position < command_.offset || reply_.messages.size() >= command_.limit)
    return;
  // The next page starts where this one ends, so no message may be added after
  // one that did not fit.
  if (value.size() > bytes_left_ && !reply_.messages.empty())
    bytes_left_ = 0;
  if (bytes_left_ == 0)
    return;
  bytes_left_ -= std::min<uint64_t>(bytes_left_, value.size());
  dead_letter_view view;
  view.id = row.id;
  view.queue = remaining_.front().name;
  view.partition = std::move(row.partition_name);
  view.partition_number = row.partition;
  view.transaction_id = std::move(row.transaction_id);
  view.group = std::move(row.group);
  view.error = std::move(row.error);
  view.retry_count = row.retries;
  view.failed_at = row.failed_at;
  view.payload = std::move(row.payload);
  reply_.messages.push_back(std::move(view));
}

// -- timers -------------------------------------------------------------------

class timer_count final : public long_read {
public:
  explicit timer_count(const list_timers& command)
    : command_(command),
      timers_(key::timer(command.tenant, command.queue, command.prefix),
              key::timers_of(command.tenant, command.queue)) {}

  bool step(const store& store, size_t& budget) override {
    return timers_.step(store, budget, [this](auto row_key, auto) {
      uuid tenant;
      std::string queue, timer_key;
      if (!key::parse_timer(row_key, tenant, queue, timer_key) ||
          !timer_key.starts_with(command_.prefix))
        return false;
      ++reply_.count;
      return true;
    });
  }
  reply take() override { return std::move(reply_); }

private:
  list_timers command_;
  row_scan timers_;
  list_timers_reply reply_;
};

} // namespace

std::unique_ptr<long_read> make_long_read(const command& command, time_us now,
                                          uint64_t reply_bytes_max) {
  if (auto list = std::get_if<list_queues>(&command))
    return std::make_unique<queue_list>(*list, now);
  if (auto describe = std::get_if<describe_queue>(&command))
    return std::make_unique<queue_description>(*describe, now);
  if (auto list = std::get_if<list_dead_letters>(&command))
    return std::make_unique<dead_letter_list>(*list, reply_bytes_max);
  if (auto timers = std::get_if<list_timers>(&command);
      timers && timers->count_only)
    return std::make_unique<timer_count>(*timers);
  if (auto explain = std::get_if<pop>(&command))
    return std::make_unique<pop_explanation>(*explain, now);
  if (auto seek = std::get_if<move_group>(&command))
    return std::make_unique<seek_preview>(*seek);
  return nullptr;
}

} // namespace queen::actors::queries
