#include "actors/query/messages.hpp"

#include "actors/domain/message_state.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/partition/group_filter.hpp"
#include "actors/partition/message_range.hpp"
#include "actors/query/queue_blocks.hpp"

#include <algorithm>

namespace queen::actors::queries {

using namespace domain;
using persistence::store;

namespace {

// Limit on the payload bytes of one page.
constexpr size_t message_page_bytes_max = 32 << 20;

using dead_letter_index = std::map<uuid, dead_letter_row>; // by message id

dead_letter_index dead_letters_of(const store& store, queue_id queue) {
  dead_letter_index out;
  const auto cursor = scan_prefix(store, key::dead_letters_of(queue));
  for (; cursor->valid(); cursor->next()) {
    auto row = stored_row<dead_letter_row>(store, cursor->value());
    row.payload.clear();
    row.headers.clear();
    out.insert_or_assign(row.message_id, std::move(row));
  }
  return out;
}

/// Adds their delivery state to the messages of one queue. Groups, cursors and
/// dead letters are read on first use, because most partitions that a search
/// visits have no match.
class message_describer {
public:
  message_describer(const store& store, time_us now, queue_record queue)
    : store_(store), now_(now),
      queue_(std::make_shared<const queue_record>(std::move(queue))) {}

  const queue_record& queue() const { return *queue_; }

  message_details describe(partition_id partition, const partition_row& row,
                           message_view message) {
    load(partition, row);
    message_details out;
    out.queue = queue_;
    out.partition = partition;
    out.partition_name = row.name;
    out.cancelled = message.offset < row.cancelled_end;
    out.payload = decrypt_payload(message, store_.payload_key);
    for (auto& [group, state] : cursors_)
      out.groups
        .emplace_back(
          progress_of(row, state.first, state.second, message.offset, now_))
        .group = group;
    if (auto found = dead_.find(message.message_id); found != dead_.end())
      out.dead_letter = found->second;
    out.message = std::move(message);
    return out;
  }

private:
  void load(partition_id partition, const partition_row& row) {
    if (!partition_) {
      dead_ = dead_letters_of(store_, queue_->id);
      readers_ = readers_of(store_, *queue_);
    }
    if (std::exchange(partition_, partition) == partition)
      return;
    const stored_blocks blocks{store_, queue_->id, partition};
    for (auto& [group, subscription] : readers_) {
      const auto stored = read_row<cursor_record>(
        store_, key::cursor(queue_->id, group, partition));
      cursors_[group] = {
        mark_of_reader(subscription, stored, queue_->options, row, blocks),
        stored.value_or(cursor_record{})};
    }
  }

  const store& store_;
  time_us now_;
  std::shared_ptr<const queue_record> queue_;
  dead_letter_index dead_;
  queue_readers readers_;
  std::optional<partition_id> partition_; // that `cursors_` belong to
  std::map<std::string, std::pair<reader_mark, cursor_record>> cursors_;
};

bool newer(const message_details& a, const message_details& b) {
  auto rank = [](auto& details) {
    return std::tuple{details.message.created_at, details.partition,
                      details.message.offset};
  };
  return rank(a) > rank(b);
}

size_t bytes_of(const message_details& details) {
  return details.message.payload.size() + details.message.headers.size();
}

/// Keeps the newest `limit` messages that it is given.
class newest_messages {
public:
  explicit newest_messages(size_t limit) : limit_(limit) {}

  void add(message_details details) {
    bytes_ += bytes_of(details);
    found_.push_back(std::move(details));
    std::push_heap(found_.begin(), found_.end(), newer);
    while (found_.size() > limit_ ||
           (bytes_ > message_page_bytes_max && found_.size() > 1)) {
      std::pop_heap(found_.begin(), found_.end(), newer);
      bytes_ -= bytes_of(found_.back());
      oldest_ = found_.back().message.created_at;
      found_.pop_back();
    }
  }
  /// Messages older than this cannot enter the page any more.
  time_us oldest() const { return oldest_; }
  std::vector<message_details> take() {
    std::sort_heap(found_.begin(), found_.end(), newer);
    return std::move(found_);
  }

private:
  size_t limit_, bytes_ = 0;
  time_us oldest_ = 0;
  std::vector<message_details> found_; // heap with the oldest on top
};

bool selects_queue(const queue_record& queue, const message_filter& filter) {
  return filter.scope.allows_queue(queue.name) &&
         (!filter.queue || *filter.queue == queue.name) &&
         (!filter.name_space || *filter.name_space == queue.name_space) &&
         (!filter.task || *filter.task == queue.task);
}

result<void> collect_messages(const store& store, const block_reader& blocks,
                              partition_id partition,
                              const message_filter& filter,
                              message_describer& describer,
                              newest_messages& out) {
  auto row = blocks.row();
  if (!row || row->next == row->log_start)
    return {};
  result<void> outcome;
  blocks.backward(row->next - 1, [&](const block_ptr& block) {
    if (block->created_at() < std::max(filter.from, out.oldest()))
      return false;
    for (auto i = block->count(); i-- > 0;) {
      if (block->created_at() > filter.to ||
          block->first() + i < row->log_start)
        break;
      auto message = append_block::view(block, i);
      if (filter.partition &&
          !selects_partition(*filter.partition,
                             describer.queue().options.unordered, row->name,
                             message.transaction_id))
        continue;
      auto matches = matches_stored(filter.where,
                                    {describer.queue().name, row->name,
                                     message.transaction_id, message.payload,
                                     message.headers},
                                    store.payload_key);
      if (!matches) {
        outcome = matches.reason();
        return false;
      }
      if (!*matches)
        continue;
      auto details = describer.describe(partition, *row, std::move(message));
      if (!filter.status || details.status(filter.group) == *filter.status)
        out.add(std::move(details));
    }
    return block->first() > row->log_start;
  });
  return outcome;
}

} // namespace

message_status
message_details::status(const std::optional<std::string>& group) const {
  bool processing = false, consumed = true, any = cancelled;
  for (auto& state : groups) {
    if (group && state.group != *group)
      continue;
    any = true;
    processing = processing || state.status == job_status::running;
    consumed = consumed && is_finished(state.status);
  }
  if (dead_letter && (!group || dead_letter->group == *group))
    return message_status::dead_letter;
  if (processing)
    return message_status::processing;
  return any && consumed ? message_status::completed : message_status::pending;
}

namespace {

/// A partition that may contribute to the page.
struct candidate {
  time_us last_at = 0; // push time of its newest message
  queue_id queue = 0;
  partition_id id = 0;

  bool operator<(const candidate& other) const {
    return last_at < other.last_at;
  }
};

/// Lists the partitions that a search has to read, within its scan limit.
class candidate_list {
public:
  candidate_list(const store& store, const message_filter& filter)
    : store_(store), filter_(filter), budget_(filter.scan_limit) {}

  /// Queues must be added in the order of their ids.
  void add(queue_id queue, bool unordered) {
    auto& from = filter_.scan_from;
    if (next_ || queue < from.queue)
      return;
    if (filter_.partition &&
        !(unordered && has_jobs(queue, *filter_.partition)))
      return add_named(queue, *filter_.partition);
    auto prefix = key::partitions_of(queue);
    auto rows = store_.scan(prefix, key::prefix_end(prefix));
    for (rows->seek(
           key::partition(queue, queue == from.queue ? from.partition : 0));
         rows->valid() && !next_; rows->next()) {
      queue_id owner = 0;
      partition_id id = 0;
      if (key::parse_partition(rows->key(), owner, id))
        add_row(queue, id, stored_row<partition_row>(rows->value()));
    }
  }

  std::vector<candidate> take() { return std::move(found_); }
  const std::optional<scan_position>& next() const { return next_; }

private:
  bool has_jobs(queue_id queue, const std::string& partition) const {
    const auto names = scan_prefix(
      store_, key::partition_by_name(queue, job_partition(partition, {})));
    return names->valid();
  }

  void add_named(queue_id queue, const std::string& name) {
    auto id = read_row<uint64_t>(store_, key::partition_by_name(queue, name));
    if (auto row = id ? stored_blocks{store_, queue, *id}.row() : std::nullopt)
      add_row(queue, *id, *row);
  }

  void add_row(queue_id queue, partition_id id, const partition_row& row) {
    if (budget_ == 0) {
      next_ = scan_position{queue, id};
      return;
    }
    --budget_;
    if (row.last_at >= filter_.from &&
        (!filter_.partition || row.name.starts_with(*filter_.partition)))
      found_.push_back({row.last_at, queue, id});
  }

  const store& store_;
  const message_filter& filter_;
  size_t budget_;
  std::vector<candidate> found_;
  std::optional<scan_position> next_;
};

} // namespace

// Visits partitions by the time of their newest message, and stops at the first
// one that cannot contribute to the page.
result<message_page> search_messages(const store& store, time_us now,
                                     const uuid& tenant,
                                     const message_filter& filter) {
  std::map<queue_id, message_describer> queues;
  for (auto& record : queues_of(store, tenant))
    if (const auto id = record.id; selects_queue(record, filter))
      queues.try_emplace(id, store, now, std::move(record));
  candidate_list candidates{store, filter};
  for (auto& [id, describer] : queues)
    candidates.add(id, describer.queue().options.unordered);
  auto found = candidates.take();
  newest_messages newest{filter.limit + filter.offset};
  // Each holds a store cursor, so only a few stay open.
  constexpr size_t readers_max = 16;
  std::map<queue_id, queue_blocks> readers;
  std::make_heap(found.begin(), found.end());
  for (; !found.empty() && found.front().last_at >= newest.oldest();
       found.pop_back()) {
    std::pop_heap(found.begin(), found.end());
    auto& next = found.back();
    if (readers.size() > readers_max)
      readers.clear();
    auto& blocks =
      readers.try_emplace(next.queue, store, next.queue).first->second;
    TRY(collect_messages(store, blocks.select(next.id), next.id, filter,
                         queues.at(next.queue), newest));
  }
  auto page = newest.take();
  page.erase(page.begin(), page.begin() + static_cast<long>(std::min(
                                            filter.offset, page.size())));
  return message_page{std::move(page), candidates.next()};
}

std::optional<message_details> find_message(const store& store, time_us now,
                                            const uuid& tenant, partition_id id,
                                            const std::string& transaction_id) {
  auto queue = read_row<uint64_t>(store, key::owner(id));
  if (!queue || *queue == 0)
    return std::nullopt;
  auto address = read_row<queue_address>(store, key::queue_by_id(*queue));
  auto row = stored_blocks{store, *queue, id}.row();
  if (!address || address->tenant != tenant || !row ||
      row->next == row->log_start)
    return std::nullopt;
  auto record = queue_named(store, tenant, address->name);
  if (!record)
    return std::nullopt;
  auto hash = id_hash(transaction_id);
  std::optional<message_view> found;
  for_each_message_backward(stored_blocks{store, *queue, id}, row->log_start,
                            row->next, [&](block_message message) {
                              if (message.has_id(transaction_id, hash))
                                found = message.view();
                              return !found;
                            });
  if (!found)
    return std::nullopt;
  return message_describer{store, now, std::move(*record)}.describe(
    id, *row, std::move(*found));
}

} // namespace queen::actors::queries
