#include "actors/node/recovery/log_remains.hpp"

#include "raft/core.hpp"

#include <algorithm>
#include <span>

#include <fmt/format.h>

namespace queen::actors {

using persistence::record_kind;

log_remains::log_remains(const std::vector<raft::log_position>& applied) {
  for (const auto& position : applied) {
    group_log group;
    group.applied = position;
    group.term = position.term;
    groups_.push_back(std::move(group));
  }
}

void log_remains::add(persistence::log_append record) {
  if (record.group >= groups_.size()) {
    has_unknown_group_ = true;
    return;
  }
  auto& group = groups_[record.group];
  group.term = std::max(group.term, record.term);
  if (record.kind == record_kind::hard_state) {
    group.origin = raft::origin_from(record.tag);
    return;
  }
  const auto index = record.index;
  const bool is_entry = record.kind == record_kind::entry;
  if (is_entry)
    identify_gaps(group, index);
  group.last = index;
  group.gaps_before_last = gaps_.size();
  // A record replaces the earlier ones from its index on.
  group.unapplied.erase(group.unapplied.lower_bound(index),
                        group.unapplied.end());
  if (index <= group.applied.index)
    group.contradicts_store =
      index == group.applied.index && record.term != group.applied.term;
  else if (is_entry)
    group.unapplied.emplace(index, std::move(record));
  else
    group.contradicts_store = true;
}

// If the group skips as many indexes before `next` as records were lost since
// its last one, none of those records belonged to another group.
void log_remains::identify_gaps(const group_log& group, raft::index_t next) {
  const auto since = std::span{gaps_}.subspan(group.gaps_before_last);
  if (!group.last || std::ranges::count(since, gap::unknown) != 0)
    return;
  const auto lost = std::ranges::count(since, gap::single_record);
  if (next == *group.last + 1 + static_cast<uint64_t>(lost))
    std::ranges::fill(since, gap::identified);
}

bool log_remains::ends_before_a_store() const {
  return std::ranges::any_of(groups_, [](const group_log& group) {
    return group.last && *group.last < group.applied.index;
  });
}

result<void> log_remains::check(uint32_t number) const {
  const auto& group = groups_[number];
  const auto refuse = [&](std::string_view reason) {
    return error{
      errc::recovery_needed,
      fmt::format("the store of Raft group {} ends at entry {}, and {}", number,
                  group.applied.index, reason)};
  };
  if (group.contradicts_store ||
      (group.applied.index == 0 && group.unapplied.empty()))
    return refuse("does not belong to this log");
  auto expected = group.applied.index;
  for (const auto& [index, record] : group.unapplied)
    if (index != ++expected)
      return refuse(fmt::format("entry {} of the log is unreadable", expected));
  for (const auto later : std::span{gaps_}.subspan(group.gaps_before_last))
    if (later != gap::identified)
      return refuse("an unreadable part of the log may hold later entries");
  return {};
}

result<std::vector<persistence::log_append>> log_remains::finish() && {
  if (has_unknown_group_)
    return error{errc::recovery_needed,
                 "the log has records of a Raft group that has no store"};
  // The only voter has logged every entry that it applied.
  for (const auto& group : groups_)
    identify_gaps(group, group.applied.index + 1);
  std::vector<persistence::log_append> records;
  for (uint32_t number = 0; number < groups_.size(); ++number) {
    TRY(check(number));
    auto& group = groups_[number];
    if (group.applied.index != 0)
      records.push_back({record_kind::snapshot, 0, number, group.applied.term,
                         group.applied.index, nullptr});
    records.push_back({record_kind::hard_state,
                       static_cast<uint8_t>(group.origin), number, group.term,
                       0,
                       std::make_shared<const std::string>(
                         raft::encode(raft::hard_state{group.term, 0}))});
    for (auto& [index, record] : group.unapplied)
      records.push_back(std::move(record));
  }
  return records;
}

} // namespace queen::actors
