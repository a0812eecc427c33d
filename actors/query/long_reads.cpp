#include "actors/query/explanation.hpp"
#include "actors/query/long_read.hpp"
#include "actors/query/queue_view.hpp"

#include "actors/domain/stored_rows.hpp"

#include <deque>
#include <map>

namespace queen::actors::queries {

using namespace domain;
using persistence::store;

namespace {

constexpr size_t detail_max = 1000; // partitions per reply

// -- queues -------------------------------------------------------------------

/// Counts one queue's messages by state. Filters take too long for an actor, so
/// the HTTP front end corrects the counts of queues that have any.
class queue_count {
public:
  queue_count(queue_record record, time_us now, bool detailed)
    : now_(now), detailed_(detailed),
      dead_letters_(key::dead_letters_of(record.id)) {
    reply_.queue = std::move(record);
  }

  bool step(const store& store, size_t& budget) {
    if (budget != 0 && readers_.empty())
      start(store, budget);
    while (budget != 0 && needs_partitions())
      read_partitions(store, budget);
    return budget != 0 && dead_letters_.step(store, budget, [this](auto, auto) {
      ++reply_.dead_letter;
      return true;
    });
  }
  queue_summary take() {
    set_counts(reply_, totals_);
    return std::move(reply_);
  }

private:
  bool needs_detail() const {
    return detailed_ && reply_.detail.size() < detail_max;
  }
  bool needs_partitions() const {
    return !scanned_ && (!tallied_ || needs_detail());
  }

  void start(const store& store, size_t& budget) {
    const queue_view view{store, now_, reply_.queue,
                          without_filters(readers_of(store, reply_.queue))};
    readers_ = or_default_reader(view.readers());
    tallied_ = view.find_tally(std::nullopt).has_value();
    if (tallied_)
      totals_ = view.totals();
    charge(budget,
           seek_cost + totals_.partitions_pending - totals_.partitions_ready);
  }

  void read_partitions(const store& store, size_t& budget) {
    const auto cost = 2 * readers_.size(); // a partition's and a cursor's row
    const auto limit = std::clamp<size_t>(budget / cost, 1, detail_max);
    const auto depths =
      depth_for(store, now_, reply_.queue, readers_, {next_partition_, limit});
    charge(budget, cost * (seek_cost + depths.size()));
    scanned_ = depths.size() < limit;
    for (const auto& depth : depths) {
      next_partition_ = depth.partition + 1;
      if (!tallied_)
        totals_.add(depth);
      if (needs_detail())
        reply_.detail.push_back(counts_of(depth));
    }
  }

  time_us now_;
  bool detailed_, tallied_ = false, scanned_ = false;
  row_scan dead_letters_;
  queue_readers readers_;
  partition_id next_partition_ = 0;
  depth_totals totals_;
  queue_summary reply_;
};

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
      if (!remaining_.front().rows.step(store, budget, [&](auto, auto value) {
            add(store, value);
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
  void add(const store& store, std::string_view value);

  list_dead_letters command_;
  uint64_t bytes_left_;
  row_scan queues_;
  std::deque<queue_scan> remaining_;
  dead_letters_reply reply_;
};

void dead_letter_list::add(const store& store, std::string_view value) {
  auto row = stored_row<dead_letter_row>(store, value);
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
