// Reads the stored blocks of a backlog on threads of their own, so that a slow
// disk delays only the pops that need those blocks. A loader only fetches
// immutable rows; the partition still decides what is delivered.

#pragma once

#include "actors/partition/partition_messages.hpp"
#include "persistence/store/store.hpp"

#include <caf/typed_event_based_actor.hpp>

#include <algorithm>
#include <atomic>
#include <vector>

namespace queen::actors {

/// The loader returns `request` to `requester` with the blocks that it read.
struct load_blocks {
  std::shared_ptr<const persistence::store> store;
  domain::queue_id queue = 0;
  domain::partition_id partition = 0;
  block_range range;
  read_batch request;
  reader_actor requester;
};

using block_loader_actor = caf::typed_actor<caf::reacts_to<load_blocks>>;

/// Whether backlog reads are slow enough to be worth two thread switches.
/// Thread-safe; a lost update only drops a sample.
class read_latency {
public:
  /// With a threshold of 0, every backlog read counts as slow.
  explicit read_latency(int64_t slow_us) : slow_us_(slow_us) {}

  bool is_slow() const {
    return average_us_.load(std::memory_order_relaxed) >= slow_us_;
  }
  /// A sample is capped, so that one preempted read does not change the mode.
  void add(int64_t duration_us) {
    auto average = average_us_.load(std::memory_order_relaxed);
    average += (std::min(duration_us, 4 * slow_us_) - average) / 8;
    average_us_.store(average, std::memory_order_relaxed);
  }

private:
  const int64_t slow_us_;
  std::atomic<int64_t> average_us_{0};
};

/// The loaders of a node.
struct block_loaders {
  std::shared_ptr<read_latency> latency;
  std::vector<block_loader_actor> actors;

  const block_loader_actor& of(domain::partition_id partition) const {
    return actors[partition % actors.size()];
  }
};

class environment;

struct block_loader_wiring {
  environment* env = nullptr;
  std::shared_ptr<read_latency> latency;
};
block_loader_actor::behavior_type block_loader(block_loader_actor::pointer self,
                                               block_loader_wiring wiring);

} // namespace queen::actors

QUEEN_MESSAGE(queen::actors::load_blocks)
