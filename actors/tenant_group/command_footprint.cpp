#include "actors/tenant_group/command_footprint.hpp"

#include <boost/container/small_vector.hpp>
#include <boost/container_hash/hash.hpp>

#include <algorithm>

namespace queen::actors {

namespace {

// tests/acceptance/memory_test.py measures the peaks that these describe.
constexpr uint64_t parsed_item_bytes = 256, working_item_bytes = 1536;
constexpr uint64_t working_partition_bytes = 7 << 10;
constexpr uint64_t working_queue_bytes = 2 << 10;
// The log entry, the log's buffer, the row and the store's write batch.
constexpr uint64_t working_copies = 4;
// A partition's name is also in its keys, its actor and the indexes.
constexpr uint64_t working_name_copies = 15;

/// Counts different names by their hashes. A few are not compared, and may
/// count twice.
class name_counter {
public:
  template <class... Parts>
  void add(const Parts&... parts) {
    const auto hash = boost::hash_value(std::tie(parts...));
    if (hashes_.empty() || hashes_.back() != hash)
      hashes_.push_back(hash);
  }
  size_t count() {
    if (hashes_.size() <= few)
      return hashes_.size();
    std::ranges::sort(hashes_);
    return static_cast<size_t>(std::unique(hashes_.begin(), hashes_.end()) -
                               hashes_.begin());
  }

private:
  static constexpr size_t few = 8;
  boost::container::small_vector<size_t, few> hashes_;
};

class footprint_builder {
public:
  explicit footprint_builder(const ordered_queue_test& is_ordered)
    : is_ordered_(is_ordered) {}

  void add(const domain::transaction& transaction) {
    out_.items += transaction.pushes.size() + transaction.acks.size() +
                  transaction.kv.size() + transaction.timers.size();
    for (const auto& push : transaction.pushes)
      add(push);
    for (const auto& ack : transaction.acks) {
      partitions_.add(ack.partition, ack.group);
      out_.text_bytes += ack.transaction_id.size() + ack.group.size() +
                         ack.error.size() +
                         (ack.lease_id ? ack.lease_id->size() : 0);
    }
    for (const auto& lease : transaction.required_leases) {
      leases_.add(lease);
      out_.text_bytes += sizeof(std::string) + lease.size();
    }
    for (const auto& op : transaction.kv) {
      out_.payload_bytes += op.value.view.size();
      out_.text_bytes += op.ns.size() + op.key.size();
    }
    for (const auto& op : transaction.timers) {
      out_.payload_bytes += op.payload.view.size();
      out_.text_bytes += op.queue.size() + op.timer_key.size() +
                         op.partition.size() + op.txn.size() +
                         op.headers.size();
    }
  }

  command_footprint finish() {
    out_.partitions += partitions_.count();
    out_.queues = queues_.count();
    out_.required_leases = leases_.count();
    return out_;
  }

private:
  void add(const domain::push_item& push) {
    out_.payload_bytes += push.payload.view.size();
    out_.text_bytes += push.queue.size() + push.partition.size() +
                       push.transaction_id.size() + push.headers.size() +
                       push.producer_sub.size();
    out_.name_bytes +=
      std::min(push.partition.size() + push.transaction_id.size(),
               domain::name_bytes_max);
    const bool is_same_queue = previous_ && previous_->queue == push.queue;
    if (!is_same_queue) {
      queues_.add(push.queue);
      shares_partitions_ = is_ordered_(push.queue);
    }
    if (!shares_partitions_)
      ++out_.partitions;
    else if (!is_same_queue || previous_->partition != push.partition)
      partitions_.add(push.queue, push.partition);
    previous_ = &push;
  }

  const ordered_queue_test& is_ordered_;
  command_footprint out_;
  name_counter partitions_, queues_, leases_;
  const domain::push_item* previous_ = nullptr;
  bool shares_partitions_ = false; // the queue of `previous_` is ordered
};

} // namespace

uint64_t command_footprint::weight() const {
  constexpr uint64_t item_weight = 1 << 10, further_name_weight = 3;
  return payload_bytes + text_bytes + further_name_weight * name_bytes +
         item_weight * items;
}

uint64_t command_footprint::parsed_bytes() const {
  return items * parsed_item_bytes + text_bytes;
}

uint64_t command_footprint::working_bytes() const {
  return items * working_item_bytes +
         (partitions + required_leases) * working_partition_bytes +
         queues * working_queue_bytes +
         working_copies * (payload_bytes + text_bytes) +
         working_name_copies * name_bytes;
}

command_footprint footprint_of(const domain::command& command,
                               const ordered_queue_test& is_ordered) {
  footprint_builder builder{is_ordered};
  if (const auto* transaction = std::get_if<domain::transaction>(&command))
    builder.add(*transaction);
  else if (const auto* steps = std::get_if<domain::commit_steps>(&command))
    for (const auto& step : steps->steps)
      builder.add(step.body);
  return builder.finish();
}

} // namespace queen::actors
