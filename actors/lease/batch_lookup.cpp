#include "actors/lease/batch_lookup.hpp"

#include "actors/partition/message_range.hpp"

#include <algorithm>

namespace queen::actors {

using domain::offset_t;

namespace {

// Up to this many messages, scanning is cheaper than building an index.
constexpr offset_t linear_scan_max = 32;
// The ids of a batch up to this size are part of the lease actor's own memory.
constexpr size_t uncharged_batch_bytes = 512;

/// A visitor that stops at the first message with the id and stores its offset.
auto stop_at_id(std::string_view transaction_id,
                std::optional<offset_t>& found) {
  return [transaction_id, hash = domain::id_hash(transaction_id),
          &found](const block_message& message) {
    if (message.has_id(transaction_id, hash))
      found = message.offset;
    return !found;
  };
}

} // namespace

// -- the batch ----------------------------------------------------------------

void lease_batch::keep(const std::vector<domain::block_ptr>& blocks,
                       offset_t from, offset_t end,
                       std::vector<offset_t> delivered) {
  drop();
  size_t count = 0, id_bytes = 0;
  for_each_message(blocks, from, end, [&](const block_message& message) {
    if (count++ == 0)
      first_ = message.offset;
    id_bytes += message.block->transaction_id(message.index()).size();
    return true;
  });
  const auto bytes = id_bytes + count * (sizeof(size_t) + sizeof(index_entry)) +
                     delivered.capacity() * sizeof(offset_t);
  if (budget_ && bytes > uncharged_batch_bytes) {
    charged_bytes_ = bytes;
    budget_->bytes += bytes;
    if ((budget_->lease_bytes += bytes) > budget_->bytes_max / 4)
      return drop();
  }
  ids_.reserve(id_bytes);
  id_ends_.reserve(count);
  for_each_message(blocks, from, end, [&](const block_message& message) {
    ids_ += message.block->transaction_id(message.index());
    id_ends_.push_back(ids_.size());
    return true;
  });
  delivered_ = std::move(delivered);
  from_ = from;
  end_ = end;
}

// Clearing a container would keep its memory.
void lease_batch::drop() {
  if (const auto bytes = std::exchange(charged_bytes_, 0)) {
    budget_->bytes -= bytes;
    budget_->lease_bytes -= bytes;
  }
  std::string{}.swap(ids_);
  id_ends_.clear();
  id_ends_.shrink_to_fit();
  delivered_ = std::vector<offset_t>{};
  index_ = std::vector<index_entry>{};
  from_ = end_ = 0;
}

bool lease_batch::covers(offset_t from, offset_t to) const {
  return !id_ends_.empty() && from >= from_ && to <= end_;
}

std::string_view lease_batch::id_at(size_t position) const {
  const auto start = position == 0 ? 0 : id_ends_[position - 1];
  return std::string_view{ids_}.substr(start, id_ends_[position] - start);
}

uint64_t lease_batch::count(offset_t from, offset_t to) const {
  if (delivered_.empty())
    return to - from;
  return static_cast<uint64_t>(
    std::lower_bound(delivered_.begin(), delivered_.end(), to) -
    std::lower_bound(delivered_.begin(), delivered_.end(), from));
}

std::optional<offset_t> lease_batch::find_first(std::string_view transaction_id,
                                                offset_t from, offset_t to) {
  from = std::max(from, first_);
  to = std::min<offset_t>(to, first_ + id_ends_.size());
  if (id_ends_.size() <= linear_scan_max) {
    for (auto offset = from; offset < to; ++offset)
      if (id_at(offset - first_) == transaction_id)
        return offset;
    return std::nullopt;
  }
  if (index_.empty())
    make_index();
  const auto hash = static_cast<uint32_t>(domain::id_hash(transaction_id));
  for (const auto& entry :
       std::ranges::equal_range(index_, hash, {}, &index_entry::hash)) {
    const auto offset = first_ + entry.position;
    if (offset >= from && offset < to &&
        id_at(entry.position) == transaction_id)
      return offset;
  }
  return std::nullopt;
}

void lease_batch::make_index() {
  index_.reserve(id_ends_.size());
  for (uint32_t position = 0; position < id_ends_.size(); ++position)
    index_.push_back(
      {static_cast<uint32_t>(domain::id_hash(id_at(position))), position});
  std::ranges::sort(index_);
}

// -- batch or store -----------------------------------------------------------

const domain::partition_row& batch_lookup::row() {
  if (!row_)
    row_ = stored_.row().value_or(domain::partition_row{});
  return *row_;
}

offset_t batch_lookup::next() {
  return row().next;
}

uint64_t batch_lookup::count(offset_t from, offset_t to) {
  if (batch_.covers(from, to))
    return batch_.count(from, to);
  const auto first = std::max(row().rows_from, row().first_deliverable());
  return group_.count(stored_, row().name, std::max(from, first), to);
}

offset_t batch_lookup::recognised_from() {
  if (!recognised_from_) {
    auto since = now_ - int64_t{recognised_seconds(options_)} * 1000000;
    recognised_from_ = first_offset_where(
      row().rows_from, row().next,
      [this](offset_t offset) { return stored_.holding(offset); },
      [since](auto& block) { return block.created_at() >= since; });
  }
  return *recognised_from_;
}

std::optional<offset_t>
batch_lookup::find_first(std::string_view transaction_id, offset_t from,
                         offset_t to) {
  if (from >= to)
    return std::nullopt;
  if (batch_.covers(from, to))
    return batch_.find_first(transaction_id, from, to);
  if (auto& cursor = lease_.row();
      cursor && from == cursor->batch_start && to == cursor->batch_end) {
    if (!reloaded_.covers(from, to))
      reloaded_.keep(read_range(stored_, {from, to}), from, to);
    return reloaded_.find_first(transaction_id, from, to);
  }
  std::optional<offset_t> found;
  for_each_message(stored_, from, to, stop_at_id(transaction_id, found));
  return found;
}

std::optional<offset_t> batch_lookup::find_last(std::string_view transaction_id,
                                                offset_t from, offset_t to) {
  std::optional<offset_t> found;
  for_each_message_backward(stored_, from, to,
                            stop_at_id(transaction_id, found));
  return found;
}

} // namespace queen::actors
