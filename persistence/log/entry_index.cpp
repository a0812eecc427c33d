#include "persistence/log/entry_index.hpp"

#include <algorithm>

namespace queen::persistence {

void entry_index::group_entries::truncate(uint64_t last_kept) {
  while (!extents.empty() && extents.back().first > last_kept)
    extents.pop_back();
  if (!extents.empty())
    extents.back().last = last_kept;
}

void entry_index::add(const log_append& record, const segment_range& bytes) {
  const std::lock_guard lock{mutex_};
  newest_sequence_ = bytes.sequence;
  if (record.kind == record_kind::hard_state)
    return;
  auto& group = groups_[record.group];
  // Entries before a snapshot or a gap may never have been committed.
  if (record.kind == record_kind::snapshot || group.base_index == 0 ||
      record.index <= group.base_index || record.index > group.last() + 1) {
    group = {record.index, record.term, {}};
    if (record.kind == record_kind::entry)
      group.base_bytes = bytes;
    return;
  }
  if (record.index <= group.last()) {
    group.truncate(record.index - 1);
  } else if (!group.extents.empty()) {
    auto& open = group.extents.back();
    if (open.term == record.term && open.bytes.sequence == bytes.sequence &&
        bytes.end - open.bytes.begin <= extent_bytes_max) {
      open.last = record.index;
      open.bytes.end = bytes.end;
      return;
    }
  }
  group.extents.push_back({record.index, record.index, record.term, bytes});
}

void entry_index::remove_segment(uint64_t sequence) {
  const std::lock_guard lock{mutex_};
  for (auto& [id, group] : groups_) {
    if (group.base_bytes && group.base_bytes->sequence <= sequence)
      group.base_bytes.reset();
    while (!group.extents.empty() &&
           group.extents.front().bytes.sequence <= sequence) {
      group.base_index = group.extents.front().last;
      group.base_term = group.extents.front().term;
      group.extents.pop_front();
    }
  }
}

uint64_t entry_index::bytes_from(uint32_t group, uint64_t first) const {
  const std::lock_guard lock{mutex_};
  const auto found = groups_.find(group);
  if (found == groups_.end())
    return 0;
  uint64_t bytes = 0;
  for (const auto& extent : found->second.extents)
    if (extent.last >= first)
      bytes += extent.bytes.end - extent.bytes.begin;
  return bytes;
}

uint64_t entry_index::matching_end(uint32_t group, uint64_t index,
                                   uint64_t term) const {
  const std::lock_guard lock{mutex_};
  const auto found = groups_.find(group);
  if (found == groups_.end())
    return 0;
  const auto& entries = found->second;
  if (index < entries.base_index)
    return index;
  const auto end = std::min(index, entries.last());
  if (end == entries.base_index)
    return entries.base_term == term ? end : 0;
  const auto extent =
    std::partition_point(entries.extents.begin(), entries.extents.end(),
                         [end](const auto& each) { return each.last < end; });
  return extent->term == term ? end : 0;
}

std::optional<located_entries> entry_index::locate(uint32_t group,
                                                   uint64_t first,
                                                   size_t extents_max,
                                                   bool allows_oldest) const {
  const std::lock_guard lock{mutex_};
  const auto found = groups_.find(group);
  if (found == groups_.end())
    return std::nullopt;
  const auto& entries = found->second;
  if (allows_oldest && first == entries.base_index && entries.base_bytes)
    return located_entries{
      first - 1,
      0,
      newest_sequence_,
      {{first, first, entries.base_term, *entries.base_bytes}}};
  if (first <= entries.base_index || first > entries.last())
    return std::nullopt;
  const auto extent_of = [&](uint64_t index) {
    return std::partition_point(
      entries.extents.begin(), entries.extents.end(),
      [index](const auto& extent) { return extent.last < index; });
  };
  located_entries out{
    entries.base_index, entries.base_term, newest_sequence_, {}};
  if (first - 1 > entries.base_index)
    out.before_term = extent_of(first - 1)->term;
  for (auto extent = extent_of(first);
       extent != entries.extents.end() && out.extents.size() < extents_max;
       ++extent)
    out.extents.push_back(*extent);
  return out;
}

} // namespace queen::persistence
