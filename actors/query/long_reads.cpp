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

constexpr size_t detail_max = 1000; // partitions in one answer

// -- queues -------------------------------------------------------------------

/// What is in one queue, and how far its groups are.
class queue_count {
public:
  queue_count(queue_record record, time_us now, bool detailed)
    : now_(now), detailed_(detailed),
      cursors_(key::cursors_of_queue(record.id)),
      partitions_(key::partitions_of(record.id)),
      dead_letters_(key::dead_letters_of(record.id)) {
    out_.queue = std::move(record);
  }

  bool go_on(const store& from, size_t& rows);
  queue_summary take() { return std::move(out_); }

private:
  struct progress {      // of the groups in one partition
    offset_t cursor = 0; // the lowest
    uint64_t out = 0;    // messages in live batches
    size_t groups = 0;   // that have a cursor
  };
  void add_cursor(std::string_view row_key, std::string_view value);
  void add_partition(const store& from, std::string_view row_key,
                     std::string_view value);
  offset_t lowest_start(const store& from, partition_id id,
                        const partition_row& row) const;

  time_us now_;
  bool detailed_;
  row_walk cursors_, partitions_, dead_letters_;
  std::optional<std::map<std::string, std::optional<group_record>>> groups_;
  std::map<partition_id, progress> progress_;
  queue_summary out_;
};

void queue_count::add_cursor(std::string_view row_key, std::string_view value) {
  queue_id queue = 0;
  partition_id partition = 0;
  std::string group;
  auto row = stored_row<cursor_record>(value);
  if (!key::parse_cursor(row_key, queue, group, partition))
    return;
  auto [at, fresh] = progress_.try_emplace(partition, progress{row.cursor, 0});
  auto& p = at->second;
  ++p.groups;
  p.cursor = std::min(p.cursor, row.cursor);
  if (!row.lease_id.nil() && row.expires_at > now_)
    p.out += row.batch_end - std::max(row.cursor, row.batch_start);
}

/// Where the groups begin that have never read the partition.
offset_t queue_count::lowest_start(const store& from, partition_id id,
                                   const partition_row& row) const {
  auto lowest = row.next;
  stored_blocks blocks{from, out_.queue.id, id};
  for (auto& [group, subscription] : *groups_)
    if (!read_row<cursor_record>(from, key::cursor(out_.queue.id, group, id)))
      lowest =
        std::min(lowest, subscription ? start_of(*subscription, row, blocks)
                                      : row.log_start);
  return lowest;
}

void queue_count::add_partition(const store& from, std::string_view row_key,
                                std::string_view value) {
  queue_id queue = 0;
  partition_counts counts;
  auto row = stored_row<partition_row>(value);
  if (!key::parse_partition(row_key, queue, counts.id))
    return;
  counts.name = row.name;
  counts.log_start = row.log_start;
  counts.next = row.next;
  auto p = progress_.find(counts.id);
  auto is = p == progress_.end() ? progress{row.log_start} : p->second;
  if (is.cursor > row.log_start && is.groups < groups_->size())
    is.cursor = std::min(is.cursor, lowest_start(from, counts.id, row));
  auto done = std::clamp(is.cursor, row.log_start, row.next);
  auto left = row.next - done;
  counts.completed = done - row.log_start;
  // Two groups may have the same message in a lease.
  counts.processing = std::min<uint64_t>(left, is.out);
  counts.pending = left - counts.processing;
  ++out_.partitions;
  out_.messages += row.next - row.log_start;
  out_.pending += counts.pending;
  out_.processing += counts.processing;
  out_.completed += counts.completed;
  if (detailed_ && out_.detail.size() < detail_max)
    out_.detail.push_back(std::move(counts));
}

bool queue_count::go_on(const store& from, size_t& rows) {
  if (!groups_)
    groups_ = browse::groups_of(from, out_.queue);
  return cursors_.go_on(from, rows, [this](auto row_key, auto value) {
    add_cursor(row_key, value);
    return true;
  }) && partitions_.go_on(from, rows, [&](auto row_key, auto value) {
    add_partition(from, row_key, value);
    return true;
  }) && dead_letters_.go_on(from, rows, [this](auto, auto) {
    ++out_.dead_letter;
    return true;
  });
}

class queue_list final : public long_read {
public:
  queue_list(const list_queues& what, time_us now)
    : now_(now), queues_(key::queues_of(what.tenant)) {}

  bool go_on(const store& from, size_t& rows) override {
    if (!queues_.go_on(from, rows, [this](auto, auto value) {
          left_.emplace_back(stored_row<queue_record>(value), now_, false);
          return true;
        }))
      return false;
    for (; !left_.empty(); left_.pop_front()) {
      if (!left_.front().go_on(from, rows))
        return false;
      out_.queues.push_back(left_.front().take());
    }
    return true;
  }
  reply take() override { return std::move(out_); }

private:
  time_us now_;
  row_walk queues_;
  std::deque<queue_count> left_;
  list_queues_reply out_;
};

class queue_description final : public long_read {
public:
  queue_description(const describe_queue& what, time_us now)
    : what_(what), now_(now) {}

  bool go_on(const store& from, size_t& rows) override {
    if (!std::exchange(begun_, true))
      if (auto record =
            read_row<queue_record>(from, key::queue(what_.tenant, what_.queue)))
        count_.emplace(std::move(*record), now_, true);
    return !count_ || count_->go_on(from, rows);
  }
  reply take() override {
    describe_queue_reply out;
    if (count_)
      out.queue = count_->take();
    return out;
  }

private:
  describe_queue what_;
  time_us now_;
  bool begun_ = false;
  std::optional<queue_count> count_;
};

// -- dead letters -------------------------------------------------------------

class dead_letter_list final : public long_read {
public:
  dead_letter_list(const list_dead_letters& what, uint64_t bytes_max)
    : what_(what), bytes_left_(bytes_max),
      queues_(key::queues_of(what.tenant)) {}

  bool go_on(const store& from, size_t& rows) override {
    if (!queues_.go_on(from, rows, [this](auto, auto value) {
          auto record = stored_row<queue_record>(value);
          if (!what_.queue || *what_.queue == record.name)
            left_.push_back(
              {record.name, row_walk{key::dead_letters_of(record.id)}});
          return true;
        }))
      return false;
    for (; !left_.empty(); left_.pop_front())
      if (!left_.front().rows.go_on(from, rows, [this](auto, auto value) {
            add(value);
            return true;
          }))
        return false;
    return true;
  }
  reply take() override { return std::move(out_); }

private:
  struct queue {
    std::string name;
    row_walk rows;
  };
  void add(std::string_view value);

  list_dead_letters what_;
  uint64_t bytes_left_;
  row_walk queues_;
  std::deque<queue> left_;
  dead_letters_reply out_;
};

void dead_letter_list::add(std::string_view value) {
  auto row = stored_row<dead_letter_row>(value);
  if (what_.group && *what_.group != row.group)
    return;
  auto position = out_.total++;
  if (position < what_.offset || out_.messages.size() >= what_.limit)
    return;
  // The next page begins where this one ends, so nothing behind a message that
  // had no room may go in.
  if (value.size() > bytes_left_ && !out_.messages.empty())
    bytes_left_ = 0;
  if (bytes_left_ == 0)
    return;
  bytes_left_ -= std::min<uint64_t>(bytes_left_, value.size());
  dead_letter_view view;
  view.id = row.id;
  view.queue = left_.front().name;
  view.partition = std::move(row.partition_name);
  view.partition_number = row.partition;
  view.transaction_id = std::move(row.transaction_id);
  view.group = std::move(row.group);
  view.error = std::move(row.error);
  view.retry_count = row.retries;
  view.failed_at = row.failed_at;
  view.payload = std::move(row.payload);
  out_.messages.push_back(std::move(view));
}

// -- timers -------------------------------------------------------------------

class timer_count final : public long_read {
public:
  explicit timer_count(const list_timers& what)
    : what_(what), timers_(key::timer(what.tenant, what.queue, what.prefix),
                           key::timers_of(what.tenant, what.queue)) {}

  bool go_on(const store& from, size_t& rows) override {
    return timers_.go_on(from, rows, [this](auto row_key, auto) {
      uuid tenant;
      std::string queue, timer_key;
      if (!key::parse_timer(row_key, tenant, queue, timer_key) ||
          !timer_key.starts_with(what_.prefix))
        return false;
      ++out_.count;
      return true;
    });
  }
  reply take() override { return std::move(out_); }

private:
  list_timers what_;
  row_walk timers_;
  list_timers_reply out_;
};

} // namespace

std::unique_ptr<long_read> long_read_of(const command& what, time_us now,
                                        uint64_t answer_bytes_max) {
  if (auto list = std::get_if<list_queues>(&what))
    return std::make_unique<queue_list>(*list, now);
  if (auto describe = std::get_if<describe_queue>(&what))
    return std::make_unique<queue_description>(*describe, now);
  if (auto list = std::get_if<list_dead_letters>(&what))
    return std::make_unique<dead_letter_list>(*list, answer_bytes_max);
  if (auto timers = std::get_if<list_timers>(&what);
      timers && timers->count_only)
    return std::make_unique<timer_count>(*timers);
  if (auto popped = std::get_if<pop>(&what))
    return std::make_unique<explanation>(*popped, now);
  if (auto seek = std::get_if<move_group>(&what))
    return std::make_unique<seek_preview>(*seek);
  return nullptr;
}

} // namespace queen::actors::queries
