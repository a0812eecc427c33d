#include "actors/partition/partly_read_blocks.hpp"

#include "actors/domain/effects.hpp"
#include "config/ensure.hpp"

#include <algorithm>

namespace queen::actors {

using domain::append_block;
using domain::block_ptr;
using domain::offset_t;

namespace {

bool contains(const append_block& block, offset_t offset) {
  return offset >= block.first() && offset < block.end();
}

/// Copies the messages [from, end) into a block of their own.
block_ptr excerpt_of(const block_ptr& block, offset_t from, offset_t end) {
  domain::append copy;
  copy.messages.reserve(end - from);
  for (auto offset = from; offset < end; ++offset) {
    const auto source =
      append_block::view(block, static_cast<uint32_t>(offset - block->first()));
    auto& message = copy.messages.emplace_back();
    message.message_id = source.message_id;
    message.transaction_id = source.transaction_id;
    message.trace_id = source.trace_id;
    message.producer_sub = source.producer_sub;
    message.payload.view = source.payload;
    message.headers = source.headers;
    message.replay_of = source.replay_of;
  }
  auto excerpt = append_block::parse(
    std::make_shared<const std::string>(domain::encode_append_row(
      copy, block->created_at(), block->index(), newest_level)),
    from);
  ENSURE(excerpt);
  return std::move(*excerpt);
}

} // namespace

bool partly_read_blocks::entry::serves(const block_range& range) const {
  return contains(*block, range.from) &&
         (!is_excerpt || range.end <= block->end());
}

partly_read_blocks::~partly_read_blocks() {
  while (!entries_.empty())
    drop(0);
}

bool partly_read_blocks::serves(const block_range& range) const {
  return std::any_of(entries_.begin(), entries_.end(),
                     [&](auto& kept) { return kept.serves(range); });
}

std::optional<partly_read_blocks::entry>
partly_read_blocks::take(offset_t offset) {
  for (size_t i = 0; i < entries_.size(); ++i)
    if (contains(*entries_[i].block, offset)) {
      auto found = entries_[i];
      drop(i);
      return found;
    }
  return std::nullopt;
}

// An excerpt starts with the batch that was read, which may be redelivered.
void partly_read_blocks::add(const block_ptr& block, const block_range& range) {
  if (budget_.exhausted())
    return;
  const auto from = std::max(range.from, block->first());
  const auto end =
    std::min(block->end(), from + excerpt_batches * (range.end - range.from));
  const bool fits = budget_.bytes + memory_of(*block) <= budget_.bytes_max;
  if (fits || end - from == block->count())
    put({block});
  else
    put({excerpt_of(block, from, end), true});
}

void partly_read_blocks::put(entry kept) {
  if (entries_.size() == blocks_max)
    drop(0);
  budget_.bytes += memory_of(*kept.block);
  entries_.push_back(std::move(kept));
  if (budget_.exhausted())
    drop(entries_.size() - 1);
}

void partly_read_blocks::drop(size_t position) {
  budget_.bytes -= memory_of(*entries_[position].block);
  entries_.erase(entries_.begin() + static_cast<ptrdiff_t>(position));
}

} // namespace queen::actors
