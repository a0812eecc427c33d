#include "actors/query/queries.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/partition/block_reader.hpp"
#include "actors/partition/message_range.hpp"
#include "actors/partition/response_messages.hpp"
#include "actors/partition/tail_budget.hpp"
#include "actors/protocol/stored_queue.hpp"

#include <algorithm>

namespace queen::actors::queries {

using namespace domain;
using persistence::store;

namespace {

timer_view view_of(const timer_record& row) {
  timer_view out;
  out.queue = row.queue;
  out.timer_key = row.timer_key;
  out.partition = row.partition;
  out.txn = row.txn;
  out.message_id = row.message_id;
  out.deliver_at = row.deliver_at;
  out.created_at = row.created_at;
  out.payload = row.payload.view;
  out.attempts = row.attempts;
  out.last_error = row.last_error;
  out.headers = row.headers;
  out.runs = row.runs;
  return out;
}

// Where a named partition is; the error says what does not exist.
// As clients see them.
constexpr const char* unknown = "UNKNOWN_TOPIC_OR_PARTITION";
constexpr const char* out_of_range = "OFFSET_OUT_OF_RANGE";

struct located {
  queue_id queue = 0;
  partition_id partition = 0;
  partition_row row;
  std::string error;
};

located locate(const store& from, const uuid& tenant, const std::string& queue,
               const std::string& partition) {
  located out;
  out.queue = find_queue_id(from, tenant, queue);
  out.error = unknown;
  if (out.queue == 0)
    return out;
  auto number =
    read_row<uint64_t>(from, key::partition_by_name(out.queue, partition));
  if (!number)
    return out;
  out.partition = *number;
  auto row = stored_blocks{from, out.queue, out.partition}.row();
  if (!row)
    return out;
  out.row = std::move(*row);
  out.error.clear();
  return out;
}

} // namespace

peek_timer_reply run(const store& from, const peek_timer& what) {
  peek_timer_reply out;
  if (auto record = read_row<timer_record>(
        from, key::timer(what.tenant, what.queue, what.timer_key)))
    out.timer = view_of(*record);
  return out;
}

list_timers_reply run(const store& from, const list_timers& what,
                      uint64_t bytes_max) {
  list_timers_reply out;
  auto all = key::timers_of(what.tenant, what.queue);
  auto rows = from.scan(all, key::prefix_end(all));
  uint64_t bytes = 0;
  for (rows->seek(key::timer(what.tenant, what.queue, what.after));
       rows->valid(); rows->next()) {
    uuid tenant;
    std::string queue, timer_key;
    if (!key::parse_timer(rows->key(), tenant, queue, timer_key))
      continue;
    if (!what.after.empty() && timer_key <= what.after)
      continue;
    bytes += rows->value().size();
    if (out.rows.size() == what.limit ||
        (bytes > bytes_max && !out.rows.empty())) {
      out.truncated = true;
      out.next_after = out.rows.back().timer_key;
      break;
    }
    out.rows.push_back(view_of(stored_row<timer_record>(from, rows->value())));
  }
  return out;
}

fetch_offsets_reply run(const store& from, const fetch_offsets& what) {
  fetch_offsets_reply out;
  for (auto& entry : what.entries) {
    fetched_offset got;
    got.queue = entry.queue;
    got.partition = entry.partition;
    auto at = locate(from, what.tenant, entry.queue, entry.partition);
    got.error = at.error;
    if (at.error.empty()) {
      stored_blocks blocks{from, at.queue, at.partition};
      got.offset = first_offset_where(
        at.row.log_start, at.row.next,
        [&](offset_t offset) { return blocks.holding(offset); },
        [&](auto& block) { return block.created_at() >= entry.at; });
    }
    out.entries.push_back(std::move(got));
  }
  return out;
}

namespace {

/// Adds what the entry may have and the answer has room for; false when there
/// is more.
bool read_records(const store& from, const located& at, const fetch_entry& what,
                  uint64_t& bytes_left, uint32_t& records_left,
                  fetched_entry& into, uint64_t& bytes) {
  bool all = true;
  uint64_t taken = 0, block_bytes = 0;
  stored_blocks blocks{from, at.queue, at.partition};
  for_each_message(
    blocks, what.offset, at.row.next, [&](block_message message) {
      auto view = message.view();
      auto weight =
        view.payload.size() + view.headers.size() + view.transaction_id.size();
      // The first record is always returned, so that a reader makes progress.
      if (records_left == 0 ||
          (!into.records.empty() && taken + weight > what.max_bytes) ||
          (bytes + taken > 0 && weight > bytes_left))
        return all = false;
      if (into.records.empty() || message.index() == 0)
        block_bytes += memory_of(*message.block);
      --records_left;
      taken += weight;
      bytes_left -= std::min<uint64_t>(bytes_left, weight);
      into.records.push_back(std::move(view));
      return true;
    });
  release_large_blocks(into.records, block_bytes);
  bytes += taken;
  return all;
}

void set_bounds(const located& at, offset_t offset, fetched_entry& into) {
  into.error = at.error;
  into.high_watermark = at.row.next;
  into.log_start = at.row.log_start;
  if (at.error.empty() && (offset < at.row.log_start || offset > at.row.next))
    into.error = out_of_range;
}

} // namespace

fetched run(const store& from, const fetch& what, uint64_t bytes_max) {
  fetched out;
  auto records_left = response_messages_max;
  for (auto& entry : what.entries) {
    fetched_entry got;
    got.queue = entry.queue;
    got.partition = entry.partition;
    auto at = locate(from, what.tenant, entry.queue, entry.partition);
    set_bounds(at, entry.offset, got);
    if (got.error.empty() &&
        !read_records(from, at, entry, bytes_max, records_left, got, out.bytes))
      out.full = true;
    // Retention may have removed records since the bounds were read.
    if (got.error.empty() && entry.offset + got.records.size() < at.row.next)
      set_bounds(locate(from, what.tenant, entry.queue, entry.partition),
                 entry.offset, got);
    if (!got.error.empty())
      got.records.clear();
    out.reply.entries.push_back(std::move(got));
  }
  return out;
}

} // namespace queen::actors::queries
