// A sample of the partitions that were last pushed to or leased, which every
// member keeps. Work that a failover has interrupted is in those, so a new
// leader finds it without a scan of the whole queue. The applier writes it, and
// any thread may read it. It is only a hint, so a torn slot does no harm.

#pragma once

#include "actors/domain/applied_entry.hpp"

#include <array>
#include <atomic>

namespace queen::actors {

class recent_partitions {
public:
  void add(const applied_entry& entry) {
    for (const auto& append : entry.appends)
      add(append.queue, append.partition);
    for (const auto& moved : entry.cursors)
      if (!moved.cursor.lease_id.nil())
        add(moved.queue, moved.partition);
  }
  std::vector<domain::partition_id> of(domain::queue_id queue) const {
    std::vector<domain::partition_id> out;
    for (const auto& known : slots_)
      if (known.queue.load(std::memory_order_relaxed) == queue)
        out.push_back(known.partition.load(std::memory_order_relaxed));
    return out;
  }

private:
  struct slot {
    std::atomic<domain::queue_id> queue{0};
    std::atomic<domain::partition_id> partition{0};
  };

  void add(domain::queue_id queue, domain::partition_id partition) {
    auto& target = slots_[partition % slots_.size()];
    target.queue.store(queue, std::memory_order_relaxed);
    target.partition.store(partition, std::memory_order_relaxed);
  }

  std::array<slot, 1024> slots_; // about as many rows as one slice of a scan
};

} // namespace queen::actors
