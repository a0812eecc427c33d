#include "actors/query/messages.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/partition/group_filter.hpp"

#include <algorithm>

namespace queen::actors::browse {

using namespace domain;
using persistence::store;

namespace {

// What one answer may hold in memory, in payloads.
constexpr size_t answer_bytes_max = 32 << 20;

using dead_letters = std::map<uuid, dead_letter_row>; // by message

dead_letters dead_letters_of(const store& rows, queue_id queue) {
  dead_letters out;
  auto all = key::dead_letters_of(queue);
  auto at = rows.scan(all, key::prefix_end(all));
  for (at->seek(all); at->valid(); at->next()) {
    auto row = stored_row<dead_letter_row>(at->value());
    row.payload.clear();
    row.headers.clear();
    out.insert_or_assign(row.message_id, std::move(row));
  }
  return out;
}

/// A partition with the cursors that its groups have there.
class seen_partition {
public:
  seen_partition(const store& rows, time_us now,
                 std::shared_ptr<const queue_record> queue, partition_id id,
                 std::string name)
    : now_(now) {
    begun_.queue = std::move(queue);
    begun_.partition = id;
    begun_.partition_name = std::move(name);
    for (auto& [group, subscription] : groups_of(rows, *begun_.queue)) {
      auto cursor =
        read_row<cursor_record>(rows, key::cursor(begun_.queue->id, group, id));
      cursors_.emplace_back(group, cursor ? *cursor : cursor_record{});
    }
  }

  shown_message show(message_view message, const dead_letters& dead) const {
    auto out = begun_;
    for (auto& [group, cursor] : cursors_) {
      bool leased = !cursor.lease_id.nil() && cursor.expires_at > now_ &&
                    message.offset >= cursor.batch_start &&
                    message.offset < cursor.batch_end &&
                    message.offset >= cursor.cursor;
      out.groups.push_back({group, message.offset < cursor.cursor,
                            leased ? cursor.expires_at : 0});
    }
    if (auto found = dead.find(message.message_id); found != dead.end())
      out.dead_letter = found->second;
    out.message = std::move(message);
    return out;
  }

  const std::string& queue() const { return begun_.queue->name; }

private:
  time_us now_;
  shown_message begun_;
  std::vector<std::pair<std::string, cursor_record>> cursors_;
};

bool newer(const shown_message& a, const shown_message& b) {
  auto rank = [](auto& m) {
    return std::tuple{m.message.created_at, m.partition, m.message.offset};
  };
  return rank(a) > rank(b);
}

size_t bytes_of(const shown_message& one) {
  return one.message.payload.size() + one.message.headers.size();
}

/// Keeps the newest ones of all that it is given.
class newest_first {
public:
  explicit newest_first(size_t most) : most_(most) {}

  void add(shown_message one) {
    bytes_ += bytes_of(one);
    found_.push_back(std::move(one));
    std::push_heap(found_.begin(), found_.end(), newer);
    while (found_.size() > most_ ||
           (bytes_ > answer_bytes_max && found_.size() > 1)) {
      std::pop_heap(found_.begin(), found_.end(), newer);
      bytes_ -= bytes_of(found_.back());
      oldest_ = found_.back().message.created_at;
      found_.pop_back();
    }
  }
  /// Nothing older than this can still get in.
  time_us oldest() const { return oldest_; }
  std::vector<shown_message> take() {
    std::sort_heap(found_.begin(), found_.end(), newer);
    return std::move(found_);
  }

private:
  size_t most_, bytes_ = 0;
  time_us oldest_ = 0;
  std::vector<shown_message> found_; // a heap with the oldest on top
};

bool is_asked_for(const queue_record& queue, const message_filter& filter) {
  return (!filter.queue || *filter.queue == queue.name) &&
         (!filter.name_space || *filter.name_space == queue.name_space) &&
         (!filter.task || *filter.task == queue.task);
}

result<void> look_into(const store& rows, const seen_partition& partition,
                       queue_id queue, partition_id id,
                       const partition_row& row, const message_filter& filter,
                       const dead_letters& dead, newest_first& out) {
  if (row.next == row.log_start)
    return {};
  result<void> outcome;
  stored_blocks{rows, queue, id}.backward(
    row.next - 1, [&](const block_ptr& block) {
      if (block->created_at() < std::max(filter.from, out.oldest()))
        return false;
      for (auto i = block->count(); i-- > 0;) {
        if (block->created_at() > filter.to ||
            block->first() + i < row.log_start)
          break;
        auto message = append_block::view(block, i);
        auto state = open_payload(message, rows.payload_key);
        auto taken =
          matches_stored(filter.where,
                         {partition.queue(), row.name, message.transaction_id,
                          message.payload, message.headers},
                         rows.payload_key);
        if (!taken) {
          outcome = taken.reason();
          return false;
        }
        if (!*taken)
          continue;
        auto shown = partition.show(std::move(message), dead);
        shown.payload = state;
        if (!filter.status || shown.status(filter.group) == *filter.status)
          out.add(std::move(shown));
      }
      return true;
    });
  return outcome;
}

} // namespace

message_status
shown_message::status(const std::optional<std::string>& group) const {
  bool processing = false, passed = true, any = false;
  for (auto& one : groups) {
    if (group && one.group != *group)
      continue;
    any = true;
    processing = processing || one.leased_until != 0;
    passed = passed && one.passed;
  }
  if (dead_letter && (!group || dead_letter->group == *group))
    return message_status::dead_letter;
  if (processing)
    return message_status::processing;
  return any && passed ? message_status::completed : message_status::pending;
}

namespace {

/// A partition that may have messages for the answer.
struct candidate {
  time_us last_at = 0; // its newest message
  queue_id queue = 0;
  partition_id id = 0;

  bool operator<(const candidate& other) const {
    return last_at < other.last_at;
  }
};

std::vector<candidate> candidates_in(const store& rows, queue_id queue,
                                     const message_filter& filter) {
  std::vector<candidate> out;
  auto all = key::partitions_of(queue);
  auto at = rows.scan(all, key::prefix_end(all));
  for (at->seek(all); at->valid(); at->next()) {
    queue_id of = 0;
    partition_id id = 0;
    auto row = stored_row<partition_row>(at->value());
    if (key::parse_partition(at->key(), of, id) && row.last_at >= filter.from &&
        (!filter.partition || *filter.partition == row.name))
      out.push_back({row.last_at, queue, id});
  }
  return out;
}

} // namespace

// The partitions with the newest messages first: of a million only those are
// looked into that may be on the page.
result<std::vector<shown_message>> newest(const store& rows, time_us now,
                                          const uuid& tenant,
                                          const message_filter& filter) {
  newest_first out{filter.limit + filter.offset};
  struct asked_queue {
    std::shared_ptr<const queue_record> record;
    dead_letters dead;
  };
  std::map<queue_id, asked_queue> queues;
  std::vector<candidate> found;
  for (auto& record : queues_of(rows, tenant)) {
    if (!is_asked_for(record, filter))
      continue;
    auto some = candidates_in(rows, record.id, filter);
    found.insert(found.end(), some.begin(), some.end());
    auto id = record.id;
    if (!some.empty())
      queues[id] = {std::make_shared<const queue_record>(std::move(record)),
                    dead_letters_of(rows, id)};
  }
  std::make_heap(found.begin(), found.end());
  for (; !found.empty() && found.front().last_at >= out.oldest();
       found.pop_back()) {
    std::pop_heap(found.begin(), found.end());
    auto& next = found.back();
    auto row = stored_blocks{rows, next.queue, next.id}.row();
    if (!row)
      continue;
    auto& of = queues.at(next.queue);
    seen_partition partition{rows, now, of.record, next.id, row->name};
    if (auto read = look_into(rows, partition, next.queue, next.id, *row,
                              filter, of.dead, out);
        !read)
      return read.reason();
  }
  auto all = out.take();
  all.erase(all.begin(), all.begin() + static_cast<long>(
                                         std::min(filter.offset, all.size())));
  return all;
}

std::optional<shown_message> find_message(const store& rows, time_us now,
                                          const uuid& tenant, partition_id id,
                                          const std::string& transaction_id) {
  auto queue = read_row<uint64_t>(rows, key::owner(id));
  if (!queue || *queue == 0)
    return std::nullopt;
  auto named = read_row<queue_address>(rows, key::queue_by_id(*queue));
  auto row = stored_blocks{rows, *queue, id}.row();
  if (!named || named->tenant != tenant || !row || row->next == row->log_start)
    return std::nullopt;
  auto record = queue_named(rows, tenant, named->name);
  if (!record)
    return std::nullopt;
  auto hash = id_hash(transaction_id);
  std::optional<message_view> found;
  stored_blocks{rows, *queue, id}.backward(
    row->next - 1, [&](const block_ptr& block) {
      for (auto i = block->count(); i-- > 0 && !found;)
        if (block->hash(i) == hash &&
            block->transaction_id(i) == transaction_id &&
            block->first() + i >= row->log_start)
          found = append_block::view(block, i);
      return !found;
    });
  if (!found)
    return std::nullopt;
  seen_partition partition{
    rows, now, std::make_shared<const queue_record>(std::move(*record)), id,
    row->name};
  auto state = open_payload(*found, rows.payload_key);
  auto out = partition.show(std::move(*found), dead_letters_of(rows, *queue));
  out.payload = state;
  return out;
}

} // namespace queen::actors::browse
