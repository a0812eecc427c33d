#include "net/metrics/partition_queue_cache.hpp"

#include "actors/domain/stored_rows.hpp"
#include "persistence/store/memory_only_reads.hpp"

namespace queen::net {

std::string read_queue_name(const persistence::store& store,
                            domain::partition_id id) {
  try {
    const auto queue =
      domain::read_row<uint64_t>(store, domain::key::owner(id));
    if (!queue || *queue == 0)
      return {};
    const auto address = domain::read_row<domain::queue_address>(
      store, domain::key::queue_by_id(*queue));
    return address ? address->name : std::string{};
  } catch (const persistence::read_failure&) {
    // The store has already reported the failure, and the counted request
    // succeeded.
    return {};
  }
}

void partition_queue_cache::insert(domain::partition_id id,
                                   const std::string& queue) {
  if (!last_ || *last_ != queue)
    last_ = std::make_shared<const std::string>(queue);
  if (names_.size() >= capacity)
    names_.clear();
  names_.try_emplace(id, last_);
}

bool partition_queue_cache::name_queues(transaction_facts& facts,
                                        const persistence::store& store) {
  for (auto& run : facts.acks) {
    if (const auto known = names_.find(run.partition); known != names_.end()) {
      run.queue = *known->second;
      continue;
    }
    try {
      const persistence::memory_only_reads no_disk;
      run.queue = read_queue_name(store, run.partition);
    } catch (const persistence::read_needs_disk&) {
      return false;
    }
    if (!run.queue.empty())
      insert(run.partition, run.queue);
  }
  return true;
}

} // namespace queen::net
