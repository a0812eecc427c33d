#include "actors/partition/partition_state.hpp"

#include "config/ensure.hpp"

#include <boost/unordered/unordered_flat_map.hpp>

#include <algorithm>

namespace queen::actors {

using namespace domain;

namespace {

constexpr time_us second = 1000000;
// A batch stops here even when the pop's budget of messages would allow more:
// it becomes one answer, made in memory.
constexpr size_t batch_bytes_max = 32 << 20;
// Stored blocks in memory of which a part is still to be delivered.
constexpr size_t begun_max = 4;
// Looking back, a row costs as much as so many ids.
constexpr uint32_t ids_a_row = 16;

/// With what finds its messages: for a short one that is as much again.
size_t memory_of(const append_block& block) {
  constexpr size_t a_block = 256, a_message = 48;
  return block.bytes() + a_block + block.count() * a_message;
}

} // namespace

partition_state::partition_state(partition_subject subject,
                                 const block_reader& stored,
                                 std::shared_ptr<tail_budget> tails)
  : me_(std::move(subject)), stored_(stored), tails_(std::move(tails)),
    index_(tails_->ids) {}

partition_row& partition_state::row() {
  if (!row_)
    row_ =
      (me_.stored ? stored_.row() : std::nullopt).value_or(partition_row{});
  return *row_;
}

void partition_state::show(shown& out) const {
  auto stored = !row_ && me_.stored ? stored_.row() : std::nullopt;
  auto now = row_ ? *row_ : stored.value_or(partition_row{});
  out.text("queue", me_.queue_name)
    .text("partition", me_.name)
    .number("partitionId", me_.partition)
    .number("firstOffset", now.log_start)
    .number("nextOffset", now.next)
    .time("lastMessageAt", now.last_at)
    .number("blocksInMemory", tail_.size())
    .number("bytesInMemory", tail_bytes_)
    .number("dedupIds", index_.size())
    .number("dedupBytes", index_.bytes())
    .number("dedupWindowSeconds", looked_back_seconds_);
}

// -- pushes -------------------------------------------------------------------

std::vector<uint64_t>
partition_state::reserves(const transaction& call,
                          const std::vector<uint32_t>& items) {
  std::vector<uint64_t> out;
  if (!items.empty() && !call.pushes[items.front()].minted())
    out.reserve(items.size());
  for (auto i : items)
    if (!call.pushes[i].minted())
      out.push_back(id_hash(call.pushes[i].transaction_id));
  return out;
}

bool partition_state::knows_ids_for(const transaction& call,
                                    const std::vector<uint32_t>& items,
                                    const queue_options& options) const {
  return options.dedup_window_seconds <= looked_back_seconds_ ||
         std::all_of(items.begin(), items.end(),
                     [&](auto i) { return call.pushes[i].minted(); });
}

// When a call names an id for the first time, and when configure made the
// window longer. Where nobody names ids they cost neither time nor memory.
bool partition_state::look_back(uint32_t window_seconds, time_us now,
                                uint32_t rows_max) {
  int64_t room = rows_max;
  indexes_ = true;
  index_.keep(int64_t{std::max(looked_back_seconds_, window_seconds)} * second);
  auto since = now - int64_t{window_seconds} * second;
  auto known_from = index_.first(row().next);
  bool all = true;
  if (known_from > row().rows_from)
    stored_.backward(known_from - 1, [&](const block_ptr& block) {
      if (block->created_at() < since)
        return false;
      if (block->end() <= known_from)
        index_.add_older(*block);
      room -= 1 + block->count() / ids_a_row;
      all = room > 0;
      return all;
    });
  if (all)
    looked_back_seconds_ = std::max(looked_back_seconds_, window_seconds);
  return all;
}

block_ptr partition_state::holding(offset_t offset) const {
  if (!tail_.empty() && offset >= tail_.front()->first()) {
    auto i = std::upper_bound(
      tail_.begin(), tail_.end(), offset,
      [](offset_t wanted, auto& block) { return wanted < block->first(); });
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

partition_state::verdict
partition_state::judge(const transaction& call,
                       const std::vector<uint32_t>& items,
                       const queue_options& options, time_us now) {
  verdict out;
  bool deduplicates = options.dedup_window_seconds > 0;
  if (indexes_)
    index_.forget_before(now - int64_t{looked_back_seconds_} * second);
  auto since = now - int64_t{options.dedup_window_seconds} * second;
  out.pushes.reserve(items.size());
  append added{me_.queue, me_.partition, {}};
  added.messages.reserve(items.size());
  boost::unordered_flat_map<std::string_view, size_t,
                            std::hash<std::string_view>>
    in_call; // to its outcome
  for (auto item : items) {
    auto& push = call.pushes[item];
    push_outcome outcome;
    outcome.message_id = push.message_id;
    if (!push.minted()) {
      ENSURE(options.dedup_window_seconds <= looked_back_seconds_);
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
      if (before && call.kind == call_kind::transaction) {
        out = {};
        out.reason = refusal::duplicate;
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
  if (!me_.stored)
    out.effects.push_back(ensure_partition{me_.queue, me_.partition, me_.name});
  out.effects.push_back(std::move(added));
  return out;
}

void partition_state::grow_tail(const block_ptr& block) {
  if (!tail_.empty() && tail_.back()->end() != block->first())
    shrink_tail(0, 0);
  tail_.push_back(block);
  tail_bytes_ += memory_of(*block);
  auto all = tails_->bytes += memory_of(*block);
  shrink_tail(1, all > tails_->bytes_max ? tails_->each_max_crowded
                                         : tails_->each_max);
  if (!read_from_)
    shrink_tail(1, tails_->each_max_unread);
}

// While reads only go forward, what is behind them is of no more use.
void partition_state::note_read(offset_t from) {
  rereads_ = rereads_ || from < read_from_.value_or(0);
  read_from_ = from;
  if (!rereads_)
    shrink_tail(1, tails_->each_max_unread, from);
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
}

partition_state::~partition_state() {
  shrink_tail(0, 0);
}

void partition_state::applied(const applied_entry& entry) {
  // An entry of an earlier term may have created the partition under another
  // id than the one that was planned here.
  if (auto made = entry.made(me_.queue, me_.name)) {
    me_.partition = made->partition;
    me_.stored = true;
  }
  entry.each_append(me_.queue, me_.partition, [&](const applied_append& a) {
    planned_.reset();
    if (!a.block)
      return;
    me_.stored = true;
    if (row_ && a.first < row_->next)
      return; // the store had told already
    if (!row_)
      row_.emplace();
    row_->log_start = a.log_start;
    row_->rows_from = a.rows_from;
    row_->next = a.end;
    row_->last_at = a.created_at;
    row_->last_index = entry.index;
    grow_tail(a.block);
    if (indexes_)
      index_.add(*a.block);
  });
  for (auto& t : entry.trims)
    if (row_ && t.queue == me_.queue && t.partition == me_.partition) {
      row_->log_start = t.log_start;
      row_->rows_from = t.rows_from;
    }
}

// An entry may still turn out to create the partition under another id.
block_ptr partition_state::plan(const log_entry& entry) {
  if (!me_.stored)
    return nullptr;
  for (auto& effect : entry.effects) {
    auto added = std::get_if<append>(&effect);
    if (!added || added->queue != me_.queue ||
        added->partition != me_.partition)
      continue;
    // As the applier will make it, but for its index, which nobody reads.
    auto bytes = encode_append_row(*added, std::max(entry.stamp, row().last_at),
                                   0, newest_level);
    auto block = append_block::parse(
      std::make_shared<const std::string>(std::move(bytes)), row().next);
    ENSURE(block);
    planned_ = std::move(*block);
  }
  return planned_;
}

// -- reads --------------------------------------------------------------------

offset_t partition_state::deliverable_end(const batch_wanted& what,
                                          offset_t from, time_us& again_at) {
  auto end = row().next;
  auto& options = what.options;
  if (from >= end)
    return end;
  // What came before comes again at once; the rest waits for its oldest.
  auto window = int64_t{options.window_buffer} * second;
  auto unseen = std::max(from, what.unseen);
  if (window > 0 && unseen < end) {
    auto oldest = holding(unseen);
    if (oldest && oldest->created_at() + window > what.now) {
      again_at = oldest->created_at() + window;
      end = unseen;
    }
  }
  auto delay = int64_t{options.delayed_processing} * second;
  if (delay > 0) {
    auto young = [&](const append_block& block) {
      return block.created_at() + delay > what.now;
    };
    auto find_block = [this](offset_t offset) { return holding(offset); };
    auto first_young = first_offset_where(from, end, find_block, young);
    if (first_young < end) {
      if (auto block = holding(first_young))
        again_at = std::max(again_at, block->created_at() + delay);
      return first_young;
    }
  }
  return end;
}

void partition_state::read_stored(offset_t from,
                                  const block_reader::visitor& take) {
  auto known = std::find_if(begun_.begin(), begun_.end(), [&](auto& block) {
    return from >= block->first() && from < block->end();
  });
  if (known != begun_.end()) {
    auto block = std::move(*known);
    begun_.erase(known);
    from = block->end();
    if (!take(block))
      return;
  }
  if (from < row().next)
    stored_.forward(from, take);
}

batch_read partition_state::read(const batch_wanted& what) {
  batch_read out;
  out.log_start = row().log_start;
  auto from = std::max(what.from, row().log_start);
  note_read(from);
  bool at_once =
    what.options.window_buffer == 0 && what.options.delayed_processing == 0;
  if (planned_ && what.planned && at_once && from == planned_->first()) {
    out.deliverable_end = planned_->end();
    out.blocks.push_back(planned_);
    return out;
  }
  out.deliverable_end = deliverable_end(what, from, out.again_at);
  if (from >= out.deliverable_end)
    return out;
  if (what.newest_only)
    from = out.deliverable_end - 1;
  auto end = std::min<offset_t>(out.deliverable_end, from + what.messages);
  size_t bytes = 0;
  auto bytes_max = std::min<uint64_t>(what.bytes, batch_bytes_max);
  auto take = [&](const block_ptr& block) {
    if (block->first() >= end)
      return false;
    out.blocks.push_back(block);
    bytes += block->bytes();
    return block->end() < end && bytes < bytes_max;
  };
  if (!tail_.empty() && from >= tail_.front()->first()) {
    auto i = std::upper_bound(
      tail_.begin(), tail_.end(), from,
      [](offset_t wanted, auto& block) { return wanted < block->first(); });
    for (auto at = std::prev(i); at != tail_.end() && take(*at); ++at)
      ;
  } else {
    read_stored(from, take);
    if (!out.blocks.empty() && out.blocks.back()->end() > end) {
      begun_.push_back(out.blocks.back());
      if (begun_.size() > begun_max)
        begun_.pop_front();
    }
  }
  return out;
}

} // namespace queen::actors
