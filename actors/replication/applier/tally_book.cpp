#include "actors/replication/applier/tally_book.hpp"

#include "actors/consumer_group/labels.hpp"
#include "actors/domain/stored_rows.hpp"

#include <numeric>

namespace queen::actors {

using namespace domain;

namespace {

// The janitor checks a queue's size whenever it has gained this many
// partitions.
constexpr uint64_t size_check_interval = 256;

/// Adds a reader, or confirms a known one, in the entry of this index. Returns
/// false if that would change the marks of existing partitions.
bool admit_reader(queue_tally& tally, tally_reader reader, uint64_t index) {
  if (!tally.is_maintained())
    return false;
  if (!std::exchange(tally.has_readers, true))
    tally.readers.front().group = reader.group;
  if (const auto known = tally.find_reader(reader.group))
    return tally.readers[*known].start == reader.start;
  if (reader.start.since_index != index ||
      tally.readers.size() == tally_readers_max)
    return false;
  const auto& jobs = tally.slowest.jobs;
  reader.sums.jobs[static_cast<size_t>(job_status::skipped)] =
    std::accumulate(jobs.begin(), jobs.end(), uint64_t{0});
  tally.readers.push_back(std::move(reader));
  return true;
}

/// Resuming the default group erases the subscription that its pause created.
bool outlives_subscription(const queue_tally& tally, const std::string& group) {
  const auto reader = tally.find_reader(group);
  return group == queue_mode_group && reader &&
         tally.readers[*reader].start == reader_start{} &&
         tally.readers[*reader].sums.cursors != 0;
}

} // namespace

void tally_book::load(const persistence::store& store) {
  *this = {};
  for (auto rows = scan_prefix(store, key::all_tallies()); rows->valid();
       rows->next())
    replace(stored_row<queue_tally>(rows->value()));
  changed_.clear();
}

void tally_book::write(pending_rows& rows, format_level level) {
  for (const auto queue : std::exchange(changed_, {}))
    rows.put_unread(key::tally(queue), encode(tallies_.at(queue), level));
}

queue_tally* tally_book::modify(queue_id queue) {
  const auto found = tallies_.find(queue);
  if (found == tallies_.end())
    return nullptr;
  changed_.insert(queue);
  return &found->second;
}

queue_tally& tally_book::replace(queue_tally tally) {
  const auto queue = tally.queue.id;
  changed_.insert(queue);
  return tallies_[queue] = std::move(tally);
}

bool tally_book::drop(queue_id queue) {
  changed_.erase(queue);
  new_partitions_.erase(queue);
  return tallies_.erase(queue) != 0;
}

void tally_book::outdate(queue_id queue, applied_entry& entry) {
  auto* tally = modify(queue);
  if (tally && std::exchange(tally->phase, tally_phase::outdated) !=
                 tally_phase::outdated)
    entry.queues_to_tally.push_back(queue);
}

void tally_book::on_queue(const queue_record& queue, applied_entry& entry) {
  auto* tally = modify(queue.id);
  if (!tally)
    return;
  const auto before = std::exchange(tally->queue, queue);
  if (labels_of(before) != labels_of(queue) ||
      before.options.unordered != queue.options.unordered ||
      !same_retry_delays(before.options, queue.options))
    outdate(queue.id, entry);
}

void tally_book::on_new_partition(queue_id queue, applied_entry& entry) {
  if (!tallies_.contains(queue) &&
      ++new_partitions_[queue] % size_check_interval == 0)
    entry.queues_to_tally.push_back(queue);
}

void tally_book::on_subscription(const change_group& change,
                                 applied_entry& entry) {
  const auto& subscription = change.group;
  const auto selector = parse_label_name(subscription.queue);
  for (auto& [queue, tally] : tallies_) {
    if (tally.queue.tenant != change.tenant ||
        (selector ? !selector_matches(*selector, labels_of(tally.queue))
                  : tally.queue.name != subscription.queue))
      continue;
    changed_.insert(queue);
    const bool still_valid =
      !selector &&
      (change.erased
         ? outlives_subscription(tally, subscription.group)
         : admit_reader(tally,
                        {subscription.group, reader_start_of(subscription)},
                        entry.index));
    if (!still_valid)
      outdate(queue, entry);
  }
}

void tally_book::on_cursor(const put_cursor& effect, applied_entry& entry) {
  auto* tally = modify(effect.queue);
  if (!tally || !tally->is_maintained() ||
      (tally->has_readers && tally->find_reader(effect.group)))
    return;
  if (!admit_reader(*tally, {effect.group}, entry.index))
    outdate(effect.queue, entry);
}

} // namespace queen::actors
