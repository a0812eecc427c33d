#include "actors/partition/block_reader.hpp"

#include "actors/domain/stored_rows.hpp"

#include <algorithm>

namespace queen::actors {

using domain::block_ptr;
using domain::offset_t;

block_ptr block_reader::holding(offset_t offset) const {
  block_ptr found;
  backward(offset, [&](const block_ptr& block) {
    if (block->end() > offset)
      found = block;
    return false;
  });
  return found;
}

bool range_collector::operator()(const block_ptr& block) {
  if (block->first() >= range_.end)
    return false;
  out_.push_back(block);
  bytes_ += block->bytes();
  return block->end() < range_.end && bytes_ < range_.bytes_max;
}

std::vector<block_ptr> read_range(const block_reader& stored,
                                  const block_range& range) {
  std::vector<block_ptr> out;
  stored.forward(range.from, range_collector{range, out});
  return out;
}

offset_t start_of(const domain::group_record& subscription,
                  const domain::partition_row& row,
                  const block_reader& blocks) {
  using domain::subscription_mode;
  if (subscription.mode == subscription_mode::all)
    return row.log_start;
  bool only_new = subscription.mode == subscription_mode::from_new;
  if (only_new && row.last_index <= subscription.since_index)
    return row.next;
  if (row.log_start + 1 == row.next) // the row describes its only message
    return only_new || row.last_at >= subscription.from ? row.log_start
                                                        : row.next;
  return first_offset_where(
    row.log_start, row.next,
    [&](offset_t offset) { return blocks.holding(offset); },
    [&](auto& block) {
      return only_new ? block.index() > subscription.since_index
                      : block.created_at() >= subscription.from;
    });
}

std::optional<offset_t> target_of(const domain::move_group& seek,
                                  const domain::partition_row& row,
                                  const block_reader& blocks) {
  if (seek.to == domain::group_target::nowhere)
    return std::nullopt;
  if (seek.offset)
    return std::clamp(*seek.offset, row.first_deliverable(), row.next);
  if (seek.to == domain::group_target::end)
    return row.next;
  domain::group_record from;
  from.mode = domain::subscription_mode::timestamp;
  from.from = seek.at;
  return std::max(start_of(from, row, blocks), row.cancelled_end);
}

static domain::block_ptr stored_block(persistence::shared_row row,
                                      domain::offset_t first) {
  auto block = domain::append_block::parse(std::move(row), first);
  if (!block)
    throw persistence::read_failure{block.reason()};
  return std::move(*block);
}

std::optional<domain::partition_row> stored_blocks::row() const {
  return domain::read_row<domain::partition_row>(
    store_, domain::key::partition(queue_, partition_));
}

std::unique_ptr<persistence::cursor> stored_blocks::scan() const {
  auto all = domain::key::appends_of(queue_, partition_);
  return store_.scan(all, domain::key::prefix_end(all));
}

block_ptr stored_blocks::parse(const persistence::cursor& at) const {
  domain::queue_id queue = 0;
  domain::partition_id partition = 0;
  offset_t first = 0;
  if (!domain::key::parse_append(at.key(), queue, partition, first))
    return nullptr;
  return stored_block(persistence::shared_row{std::string{at.value()}}, first);
}

// Most reads go on where the last one stopped and want a row or two: asked for
// by key, a filter rules out the files that do not have them, while a cursor
// looks into every file.
bool stored_blocks::forward_by_key(offset_t& from, const visitor& visit) const {
  constexpr int rows_max = 4;
  for (int i = 0; i < rows_max; ++i) {
    auto row = store_.read(domain::key::append(queue_, partition_, from));
    if (!row)
      return true;
    auto block = stored_block(std::move(*row), from);
    if (!visit(block))
      return false;
    from = block->end();
  }
  return true;
}

void stored_blocks::forward(offset_t from, const visitor& visit) const {
  if (!forward_by_key(from, visit))
    return;
  auto rows = scan();
  rows->seek_for_prev(domain::key::append(queue_, partition_, from));
  if (!rows->valid())
    rows->seek(domain::key::append(queue_, partition_, from));
  for (; rows->valid(); rows->next()) {
    auto block = parse(*rows);
    if (!block)
      return;
    if (block->end() > from && !visit(block))
      return;
  }
}

void stored_blocks::backward(offset_t from, const visitor& visit) const {
  auto rows = scan();
  rows->seek_for_prev(domain::key::append(queue_, partition_, from));
  for (; rows->valid(); rows->prev()) {
    auto block = parse(*rows);
    if (!block || !visit(block))
      return;
  }
}

} // namespace queen::actors
