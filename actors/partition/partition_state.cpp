#include "actors/partition/partition_state.hpp"

#include "config/ensure.hpp"

#include <boost/unordered/unordered_flat_map.hpp>

#include <algorithm>

namespace queen::actors {

using namespace domain;

namespace {

// A batch becomes one response in memory, so its size is bounded whatever the
// pop allows.
constexpr size_t batch_bytes_max = 32 << 20;
// While loading the dedup window, a row costs as much as this many ids.
constexpr uint32_t ids_per_row = 16;

// Loading this many ids again takes milliseconds.
constexpr size_t expensive_window_ids = 4096;

bool is_delayed(const queue_options& options) {
  return options.window_buffer != 0 || options.delayed_processing != 0;
}

bool holds(const append_block& block, offset_t offset) {
  return offset >= block.first() && offset < block.end();
}

} // namespace

partition_state::partition_state(partition_subject subject,
                                 const block_reader& stored,
                                 std::shared_ptr<tail_budget> tails)
  : subject_(std::move(subject)), stored_(stored), tails_(std::move(tails)),
    partly_read_(*tails_), index_(tails_->ids) {}

partition_row& partition_state::row() {
  if (!row_)
    row_ = (subject_.stored ? stored_.row() : std::nullopt)
             .value_or(partition_row{});
  return *row_;
}

void partition_state::show(inspection_fields& out) const {
  auto stored = !row_ && subject_.stored ? stored_.row() : std::nullopt;
  auto current = row_ ? *row_ : stored.value_or(partition_row{});
  out.text("queue", subject_.queue_name)
    .text("partition", subject_.name)
    .number("partitionId", subject_.partition)
    .number("firstOffset", current.log_start)
    .number("nextOffset", current.next)
    .time("lastMessageAt", current.last_at)
    .number("blocksInMemory", tail_.size())
    .number("bytesInMemory", tail_bytes_)
    .number("dedupIds", index_.size())
    .number("dedupBytes", index_.bytes())
    .number("dedupWindowSeconds", indexed_seconds_);
}

// -- pushes -------------------------------------------------------------------

key_hashes partition_state::ids_to_reserve(const transaction& request,
                                           const item_list& items) {
  key_hashes out;
  if (!items.empty() && !request.pushes[items.front()].has_generated_id())
    out.reserve(items.size());
  for (auto i : items)
    if (!request.pushes[i].has_generated_id())
      out.push_back(id_hash(request.pushes[i].transaction_id));
  return out;
}

bool partition_state::knows_ids_for(const transaction& request,
                                    const item_list& items,
                                    const queue_options& options) const {
  return options.dedup_window_seconds <= indexed_seconds_ ||
         std::all_of(items.begin(), items.end(), [&](auto i) {
           return request.pushes[i].has_generated_id();
         });
}

// Runs when a request first names an id, and when the window was made longer.
// Partitions whose pushes name no ids never build an index.
bool partition_state::load_dedup_window(uint32_t window_seconds, time_us now,
                                        uint32_t rows_max) {
  int64_t rows_left = rows_max;
  indexes_ = true;
  index_.keep(int64_t{std::max(indexed_seconds_, window_seconds)} *
              domain::second_us);
  auto since = now - int64_t{window_seconds} * domain::second_us;
  auto known_from = index_.first(row().next);
  bool complete = true;
  if (known_from > row().rows_from)
    stored_.backward(known_from - 1, [&](const block_ptr& block) {
      if (block->created_at() < since)
        return false;
      if (block->end() <= known_from)
        index_.add_older(*block);
      rows_left -= 1 + block->count() / ids_per_row;
      complete = rows_left > 0;
      return complete;
    });
  if (complete)
    indexed_seconds_ = std::max(indexed_seconds_, window_seconds);
  return complete;
}

void partition_state::advance_dedup_window(time_us now) {
  if (indexes_)
    index_.forget_before(now - int64_t{indexed_seconds_} * domain::second_us);
}

// Such windows count against the budget for ids, which bounds their number.
bool partition_state::resists_eviction() const {
  return index_.size() >= expensive_window_ids && !tails_->ids.spent();
}

block_ptr partition_state::holding(offset_t offset) const {
  if (tail_holds(offset)) {
    auto i = std::upper_bound(
      tail_.begin(), tail_.end(), offset,
      [](offset_t target, auto& block) { return target < block->first(); });
    return *std::prev(i);
  }
  return stored_.holding(offset);
}

std::optional<partition_state::original>
partition_state::find(std::string_view transaction_id, time_us since) const {
  std::optional<original> out;
  index_.candidates(id_hash(transaction_id), [&](offset_t offset) {
    if (out && out->offset <= offset)
      return;
    auto block = holding(offset);
    if (!block || offset < block->first() || offset >= block->end() ||
        block->created_at() <= since)
      return;
    auto i = static_cast<uint32_t>(offset - block->first());
    if (block->transaction_id(i) == transaction_id)
      out = original{offset, append_block::view(block, i).message_id};
  });
  return out;
}

partition_state::push_decision
partition_state::prepare_pushes(const transaction& request,
                                const item_list& items,
                                const queue_options& options, time_us now) {
  push_decision out;
  bool deduplicates = options.dedup_window_seconds > 0;
  auto since = now - int64_t{options.dedup_window_seconds} * domain::second_us;
  out.pushes.reserve(items.size());
  append added{subject_.queue, subject_.partition, {}};
  added.messages.reserve(items.size());
  boost::unordered_flat_map<std::string_view, size_t,
                            std::hash<std::string_view>>
    in_call; // to its outcome
  for (auto item : items) {
    auto& push = request.pushes[item];
    push_outcome outcome;
    outcome.message_id = push.message_id;
    if (!push.has_generated_id()) {
      ENSURE(options.dedup_window_seconds <= indexed_seconds_);
      auto [first, fresh] =
        in_call.try_emplace(push.transaction_id, out.pushes.size());
      if (!fresh) {
        outcome = out.pushes[first->second];
        outcome.in_call = !outcome.duplicate || outcome.in_call;
        outcome.duplicate = true;
        out.pushes.push_back(outcome);
        continue;
      }
      auto before =
        deduplicates ? find(push.transaction_id, since) : std::nullopt;
      if (before && request.kind == request_kind::transaction) {
        out = {};
        out.reason = abort_reason::duplicate;
        out.failed_item = item;
        out.error = "QDUP transactionId '" + push.transaction_id +
                    "' is already in queue '" + push.queue + "' partition '" +
                    push.partition + "' at offset " +
                    std::to_string(before->offset);
        return out;
      }
      if (before) {
        outcome.duplicate = true;
        outcome.message_id = before->message_id;
        outcome.offset = before->offset;
        out.pushes.push_back(outcome);
        continue;
      }
    }
    outcome.ordinal = static_cast<uint32_t>(added.messages.size());
    out.pushes.push_back(outcome);
    auto& message = added.messages.emplace_back();
    message.message_id = push.message_id;
    message.transaction_id = push.transaction_id;
    message.trace_id = push.trace_id;
    message.producer_sub = push.producer_sub;
    message.payload = push.payload;
    message.headers = push.headers;
    message.replay_of = push.replay_of;
  }
  if (added.messages.empty())
    return out;
  out.effects.reserve(subject_.stored ? 1 : 2);
  if (!subject_.stored)
    out.effects.push_back(
      ensure_partition{subject_.queue, subject_.partition, subject_.name});
  out.effects.push_back(std::move(added));
  return out;
}

void partition_state::grow_tail(const block_ptr& block) {
  if (!tail_.empty() && tail_.back()->end() != block->first())
    shrink_tail(0, 0);
  if (tail_.full())
    tail_.set_capacity(2 * tail_.size() + 2);
  tail_.push_back(block);
  tail_bytes_ += memory_of(*block);
  if ((tails_->bytes += memory_of(*block)) <= tails_->bytes_max)
    shrink_tail(1, tails_->partition_bytes_max);
  else
    shrink_tail(
      0, tails_->exhausted() ? 0 : tails_->partition_bytes_max_over_budget);
  if (!read_from_)
    shrink_tail(1, tails_->unread_bytes_max);
}

// While reads only move forward, the blocks behind them are no longer needed.
void partition_state::note_read(offset_t from) {
  rereads_ = rereads_ || from < read_from_.value_or(0);
  read_from_ = from;
  if (rereads_)
    return;
  shrink_tail(1, tails_->unread_bytes_max, from);
  // The only reader has a backlog, whose next blocks need the memory sooner.
  if (tails_->exceeded() && !tail_holds(from))
    shrink_tail(0, 0);
}

void partition_state::shrink_tail(size_t blocks_min, size_t bytes_max,
                                  offset_t before) {
  while (tail_.size() > blocks_min && tail_bytes_ > bytes_max &&
         tail_.front()->end() <= before) {
    auto bytes = memory_of(*tail_.front());
    tail_.pop_front();
    tail_bytes_ -= bytes;
    tails_->bytes -= bytes;
  }
  if (tail_.capacity() > 4 * tail_.size() + 16)
    tail_.set_capacity(2 * tail_.size());
}

partition_state::~partition_state() {
  shrink_tail(0, 0);
}

void partition_state::applied(const applied_entry& entry) {
  // An entry of an earlier term may have created the partition under another
  // id than the one that was planned here.
  if (auto created = entry.created_partition(subject_.queue, subject_.name)) {
    subject_.partition = created->partition;
    subject_.stored = true;
  }
  entry.for_each_append(subject_.queue, subject_.partition,
                        [&](const applied_append& appended) {
                          // Leases may have been granted on the plan.
                          ENSURE(!planned_ || !appended.block ||
                                 planned_->first() == appended.first);
                          planned_.reset();
                          if (!appended.block)
                            return;
                          subject_.stored = true;
                          if (row_ && appended.first < row_->next)
                            return; // already read from the store
                          if (!row_)
                            row_.emplace();
                          row_->log_start = appended.log_start;
                          row_->rows_from = appended.rows_from;
                          row_->next = appended.end;
                          row_->last_at = appended.created_at;
                          row_->last_index = entry.index;
                          grow_tail(appended.block);
                          if (indexes_)
                            index_.add(*appended.block);
                        });
  for (auto& trim : entry.trims)
    if (row_ && trim.queue == subject_.queue &&
        trim.partition == subject_.partition) {
      row_->log_start = trim.log_start;
      row_->rows_from = trim.rows_from;
    }
}

block_ptr partition_state::plan(std::span<const effect> own_effects,
                                time_us stamp) {
  if (!subject_.stored && subject_.ids_may_change)
    return nullptr;
  for (auto& effect : own_effects) {
    auto added = std::get_if<append>(&effect);
    if (!added || added->queue != subject_.queue ||
        added->partition != subject_.partition)
      continue;
    // The block as the applier will write it, except for its Raft index.
    auto bytes = encode_append_row(*added, std::max(stamp, row().last_at), 0,
                                   newest_level);
    auto block = append_block::parse(
      std::make_shared<const std::string>(std::move(bytes)), row().next);
    ENSURE(block);
    planned_ = std::move(*block);
  }
  return planned_;
}

// -- reads --------------------------------------------------------------------

offset_t partition_state::deliverable_end(const batch_request& request,
                                          offset_t from, time_us& retry_at) {
  auto end = row().next;
  auto& options = request.options;
  if (from >= end)
    return end;
  // Redeliveries are not held back; new messages wait until the oldest has been
  // buffered for the window.
  auto window = int64_t{options.window_buffer} * domain::second_us;
  auto undelivered_from = std::max(from, request.undelivered_from);
  if (window > 0 && undelivered_from < end) {
    auto oldest = holding(undelivered_from);
    if (oldest && oldest->created_at() + window > request.now) {
      retry_at = oldest->created_at() + window;
      end = undelivered_from;
    }
  }
  auto delay = int64_t{options.delayed_processing} * domain::second_us;
  if (delay > 0) {
    auto young = [&](const append_block& block) {
      return block.created_at() + delay > request.now;
    };
    auto find_block = [this](offset_t offset) { return holding(offset); };
    auto first_young = first_offset_where(from, end, find_block, young);
    if (first_young < end) {
      if (auto block = holding(first_young))
        retry_at = std::max(retry_at, block->created_at() + delay);
      return first_young;
    }
  }
  return end;
}

// Takes each block from the first source that has it: the loader, the partly
// read blocks, the store.
void partition_state::read_stored(const block_range& range,
                                  const batch_request& request,
                                  std::vector<block_ptr>& out) {
  range_collector collect{range, out};
  auto from = range.from;
  bool incomplete = true;
  auto offer = [&](const block_ptr& block) {
    if (!incomplete || !holds(*block, from))
      return;
    incomplete = collect(block);
    from = block->end();
  };
  for (auto& block : request.loaded)
    offer(block);
  auto cached = partly_read_.take(from);
  // Conflation reads the stored blocks that precede its last one.
  if (cached && cached->serves({from, range.end}) &&
      !(cached->is_excerpt && request.newest_only))
    offer(cached->block);
  if (incomplete && from < row().next)
    stored_.forward(from, std::ref(collect));
  if (out.empty() || out.back()->end() <= range.end)
    return;
  if (cached && cached->block == out.back())
    partly_read_.put(std::move(*cached));
  else
    partly_read_.add(out.back(), range);
}

std::optional<block_range>
partition_state::backlog_range(const batch_request& request) {
  const auto from = std::max(request.from, row().log_start);
  const auto end = from + request.messages;
  // With a delay, `read` must search the store for what is deliverable.
  if (request.newest_only || is_delayed(request.options) || end >= row().next ||
      tail_holds(from) || partly_read_.serves({from, end}))
    return std::nullopt;
  return block_range{from, end,
                     std::min<uint64_t>(request.bytes, batch_bytes_max)};
}

batch_read partition_state::read(const batch_request& request) {
  batch_read out;
  out.log_start = row().log_start;
  auto from = std::max(request.from, row().log_start);
  note_read(from);
  if (planned_ && !is_delayed(request.options) && from == planned_->first()) {
    out.deliverable_end = planned_->end();
    out.blocks.push_back(planned_);
    out.unstored_name = unstored_name();
    return out;
  }
  out.deliverable_end = deliverable_end(request, from, out.retry_at);
  if (from >= out.deliverable_end)
    return out;
  if (request.newest_only)
    from = out.deliverable_end - 1;
  auto end = std::min<offset_t>(out.deliverable_end, from + request.messages);
  const block_range range{from, end,
                          std::min<uint64_t>(request.bytes, batch_bytes_max)};
  if (!tail_holds(from)) {
    read_stored(range, request, out.blocks);
    if (!out.blocks.empty() && holds(*out.blocks.front(), from))
      return out;
    // A trim may have applied whose notification is still in flight.
    const auto current = stored_.row();
    if (!current || current->log_start <= from)
      return out;
    row().log_start = std::min(current->log_start, row().next);
    return read(request);
  }
  range_collector collect{range, out.blocks};
  auto block =
    std::partition_point(tail_.begin(), tail_.end(), [from](auto& cached) {
      return cached->end() <= from;
    });
  while (block != tail_.end() && collect(*block))
    ++block;
  return out;
}

} // namespace queen::actors
