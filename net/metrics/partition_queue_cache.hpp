// Maps the partition id of an ack to its queue. Entries come from pops on this
// node, or from the store if another node served the pop. Not thread-safe.

#pragma once

#include "net/metrics/transaction_facts.hpp"
#include "persistence/store/store.hpp"

#include <boost/unordered/unordered_flat_map.hpp>

namespace queen::net {

/// Empty if the partition does not exist. May wait for the disk.
std::string read_queue_name(const persistence::store& store,
                            domain::partition_id id);

class partition_queue_cache {
public:
  /// The cache is cleared when it reaches this size.
  static constexpr size_t capacity = 16'384;

  void insert(domain::partition_id id, const std::string& queue);
  /// Sets the queues of the acks. Returns false if one would need the disk.
  bool name_queues(transaction_facts& facts, const persistence::store& store);

private:
  boost::unordered_flat_map<domain::partition_id,
                            std::shared_ptr<const std::string>>
    names_;
  std::shared_ptr<const std::string> last_;
};

} // namespace queen::net
