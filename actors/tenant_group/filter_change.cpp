#include "actors/tenant_group/filter_change.hpp"

#include "actors/consumer_group/readers.hpp"
#include "actors/domain/stored_rows.hpp"

#include <algorithm>

namespace queen::actors {

namespace {

constexpr size_t short_history = 8;
// A partition costs a cursor lookup, and perhaps that of a block.
constexpr size_t rows_per_partition = 8;

size_t history_bytes(const std::vector<domain::past_filter>& history) {
  size_t bytes = 0;
  for (auto& filter : history)
    bytes += sizeof filter.until + filter.where.size();
  return bytes;
}

} // namespace

filter_change::filter_change(domain::group_record group, std::string where,
                             domain::queue_id queue)
  : group_(std::move(group)), history_(std::exchange(group_.older_filters, {})),
    where_(std::move(where)), queue_(queue) {
  if (group_.where_since != 0)
    history_.push_back({group_.where_before, group_.where_since});
  prunes_ =
    !history_.empty() && (history_.size() >= short_history ||
                          history_bytes(history_) > filter_history_bytes_max);
}

void filter_change::scan_partition(const persistence::store& store,
                                   domain::partition_id id,
                                   const domain::partition_row& row) {
  if (row.log_start == row.next)
    return;
  stored_blocks blocks{store, queue_, id};
  auto cursor = domain::read_row<domain::cursor_record>(
    store, domain::key::cursor(queue_, group_.group, id));
  const auto position = consumed_offset(group_, cursor, row, blocks);
  if (position >= row.next)
    return;
  if (auto block = blocks.holding(position))
    oldest_waiting_ =
      std::min(oldest_waiting_,
               std::max(block->index(), cursor ? cursor->filter_floor : 0));
}

bool filter_change::step(const persistence::store& store, size_t rows) {
  if (!prunes_)
    return true;
  auto prefix = domain::key::partitions_of(queue_);
  auto cursor_rows = store.scan(prefix, domain::key::prefix_end(prefix));
  size_t partitions = std::max<size_t>(1, rows / rows_per_partition);
  for (cursor_rows->seek(domain::key::partition(queue_, next_partition_));
       cursor_rows->valid() && oldest_waiting_ > history_.front().until;
       cursor_rows->next()) {
    domain::queue_id queue = 0;
    if (!domain::key::parse_partition(cursor_rows->key(), queue,
                                      next_partition_))
      continue;
    if (partitions-- == 0)
      return false;
    scan_partition(
      store, next_partition_,
      domain::stored_row<domain::partition_row>(cursor_rows->value()));
  }
  std::erase_if(
    history_, [this](auto& filter) { return filter.until < oldest_waiting_; });
  prunes_ = false;
  return true;
}

result<domain::group_record> filter_change::finish() {
  if (history_bytes(history_) > filter_history_bytes_max)
    return error{errc::bad_request,
                 "the group's earlier filters that still have messages waiting "
                 "exceed " +
                   std::to_string(filter_history_bytes_max) +
                   " bytes: let the group consume its backlog, or seek it"};
  group_.older_filters = std::move(history_);
  group_.where_before = std::exchange(group_.where, std::move(where_));
  group_.where_since = domain::this_entry;
  return std::move(group_);
}

} // namespace queen::actors
