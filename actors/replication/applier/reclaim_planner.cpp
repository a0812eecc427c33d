#include "actors/replication/applier/reclaim_planner.hpp"

#include "actors/domain/rows.hpp"

#include <algorithm>

namespace queen::actors {

namespace {

// A node counts as idle if it appends no more than this in an interval, or no
// more than a quarter of what it erases.
constexpr uint64_t idle_appended_bytes_max = 256 << 10;
constexpr uint64_t erased_per_byte_appended = 4;
// Less than this is not worth a checkpoint.
constexpr uint64_t erased_bytes_min = 1 << 20;
// Assumed at boot. The store weighs it against a table's size, so that a very
// large one is not rewritten after every restart.
constexpr uint64_t erased_record_bytes_at_boot = 32 << 20;

persistence::erased_range whole_table(char table, uint64_t erased_bytes) {
  const std::string prefix(1, table);
  return {prefix, domain::key::prefix_end(prefix), erased_bytes};
}

char message_table() {
  return domain::key::appends_of_queue(0).front();
}

} // namespace

reclaim_planner::reclaim_planner() {
  namespace key = domain::key;
  tables_[message_table()].range =
    whole_table(message_table(), persistence::erased_range::unknown_bytes);
  for (const auto& prefix :
       {key::kv_of({}, ""), key::timers_of({}, ""), key::dead_letters_of(0),
        key::traces_of({}, {}), key::kept_outcome({})})
    tables_[prefix.front()].range =
      whole_table(prefix.front(), erased_record_bytes_at_boot);
}

void reclaim_planner::add_erased(const persistence::erased_range& range) {
  auto& table = tables_[range.lower.front()];
  table.range.add(range);
  table.reported_bytes += range.bytes;
  if (has_work())
    table.erased_in_interval += range.bytes;
}

void reclaim_planner::add(const space_changes& changes) {
  if (!changes.erased.empty())
    add_erased(changes.erased);
  for (const auto& [table, sum] : changes.records.tables())
    add_erased(whole_table(table, sum.bytes));
  if (!has_work())
    return; // no interval is running
  appended_in_interval_ += changes.appended_bytes;
  records_in_interval_ += changes.added_record_bytes;
}

bool reclaim_planner::has_work() const {
  return std::any_of(tables_.begin(), tables_.end(), [](const auto& table) {
    return table.second.range.bytes >= erased_bytes_min;
  });
}

reclaim_plan reclaim_planner::end_interval(bool has_room) {
  const auto appended = std::exchange(appended_in_interval_, 0);
  const auto records = std::exchange(records_in_interval_, 0);
  reclaim_plan plan;
  for (auto& [name, table] : tables_) {
    const auto erased = std::exchange(table.erased_in_interval, 0);
    const bool messages = name == message_table();
    const auto added = appended + (messages ? 0 : records);
    const bool idle = added <= std::max(idle_appended_bytes_max,
                                        erased / erased_per_byte_appended);
    if (!idle || table.range.bytes < erased_bytes_min ||
        (!messages && !has_room))
      continue;
    if (table.reported_bytes >= erased_bytes_min)
      plan.needs_checkpoint = true;
    plan.ranges.push_back(std::exchange(table, {}).range);
  }
  return plan;
}

} // namespace queen::actors
