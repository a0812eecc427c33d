#include "actors/janitor/tally_planner.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/domain/tally.hpp"

namespace queen::actors {

using namespace domain;

tally_planner::tally_planner(const persistence::store& store,
                             uint64_t partitions_min)
  : store_(store), partitions_min_(partitions_min) {
  for (auto rows = scan_prefix(store, key::all_queues()); rows->valid();
       rows->next())
    candidates_.insert(stored_row<queue_record>(rows->value()).id);
}

void tally_planner::applied(const applied_entry& entry) {
  candidates_.insert(entry.queues_to_tally.begin(),
                     entry.queues_to_tally.end());
  if (partitions_min_ == 0)
    for (const auto& queue : entry.queues)
      candidates_.insert(queue.id);
  for (const auto queue : entry.erased_queues)
    candidates_.erase(queue);
}

bool tally_planner::needs_counting(queue_id queue, uint64_t& rows_read) const {
  if (const auto tally = read_row<queue_tally>(store_, key::tally(queue)))
    return tally->phase == tally_phase::outdated ||
           tally->phase == tally_phase::counting;
  uint64_t partitions = 0;
  for (auto rows = scan_prefix(store_, key::partitions_of(queue));
       partitions < partitions_min_ && rows->valid(); rows->next())
    ++partitions;
  rows_read += partitions;
  return partitions == partitions_min_;
}

std::optional<tally_queue> tally_planner::step() {
  constexpr uint64_t rows_max = 2048, rows_per_queue = 16;
  for (uint64_t rows = 0; rows < rows_max && has_work();
       rows += rows_per_queue) {
    auto next = candidates_.upper_bound(last_counted_);
    if (next == candidates_.end())
      next = candidates_.begin();
    if (needs_counting(*next, rows))
      return tally_queue{last_counted_ = *next};
    candidates_.erase(next);
  }
  return std::nullopt;
}

} // namespace queen::actors
