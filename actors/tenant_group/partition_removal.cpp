#include "actors/tenant_group/partition_removal.hpp"

#include "actors/consumer_group/readers.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/partition/block_reader.hpp"

#include <boost/unordered/unordered_flat_set.hpp>

namespace queen::actors {

namespace {

// A job can be claimed until its trim applies. Its lease actor stays loaded
// until the claim has applied, so without one the stored cursors are current.
bool is_finished_job(const persistence::store& store, const directory& loaded,
                     domain::queue_id queue, const queue_readers& readers,
                     const domain::idle_partition& job) {
  return !loaded.leases_by_job.contains(job.id) &&
         std::all_of(readers.begin(), readers.end(), [&](auto& reader) {
           const auto cursor = domain::read_row<domain::cursor_record>(
             store, domain::key::cursor(queue, reader.first, job.id));
           return cursor && cursor->cursor == job.next;
         });
}

} // namespace

// A partition's actor stays loaded until its pushes have applied, so without an
// actor the stored row is current.
bool confirm_removals(domain::log_entry& entry, const persistence::store& store,
                      queue_table& queues, actor_registry& registry,
                      queue_admin& admin) {
  boost::unordered_flat_set<domain::partition_id> emptied; // by this entry
  for (auto& effect : entry.effects) {
    if (const auto* trim = std::get_if<domain::trim_partition>(&effect);
        trim && trim->rows_from == trim->next)
      emptied.insert(trim->partition);
    auto* removal = std::get_if<domain::erase_partitions>(&effect);
    if (!removal)
      continue;
    // The options may have changed since the janitor decided.
    const auto* queue = queues.by_id(removal->queue);
    const domain::time_us idle_us =
      queue ? int64_t{queue->record.options.idle_partition_seconds} * 1'000'000
            : 0;
    const auto readers = queue && !emptied.empty()
                           ? readers_of(store, queue->record)
                           : queue_readers{};
    std::erase_if(removal->partitions, [&](const auto& partition) {
      const auto row = stored_blocks{store, removal->queue, partition.id}.row();
      const bool idle =
        idle_us != 0 && row &&
        (row->listed_idle ||
         (emptied.contains(partition.id) && row->dead_letters == 0 &&
          is_finished_job(store, registry.tables(), removal->queue, readers,
                          partition))) &&
        row->next == partition.next && row->last_at + idle_us <= entry.stamp;
      return !idle || !registry.remove_partition(partition.id);
    });
    for (const auto& partition : removal->partitions)
      admin.forget_owner(partition.id);
  }
  std::erase_if(entry.effects, [](const auto& effect) {
    const auto* removal = std::get_if<domain::erase_partitions>(&effect);
    return removal && removal->partitions.empty();
  });
  return !entry.effects.empty();
}

} // namespace queen::actors
