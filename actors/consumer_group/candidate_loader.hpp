// Tells a consumer group's state what the store and the log say about the
// partitions of its queue. Use only inside the consumer group's activation.

#pragma once

#include "actors/consumer_group/consumer_group_actor.hpp"
#include "actors/consumer_group/partition_progress.hpp"
#include "actors/consumer_group/subscription_tracker.hpp"

namespace queen::actors {

class candidate_loader {
public:
  /// The references must outlive this object.
  candidate_loader(const group_context& context,
                   const consumer_group_identity& identity,
                   const subscription_tracker& subscription,
                   const progress_reader& stored, consumer_group_state& state)
    : context_(context), identity_(identity), subscription_(subscription),
      stored_(stored), state_(state) {}

  void add(const partition_progress& progress, bool may_defer = false);
  /// Performs `scan_partitions`.
  void scan_slice();
  /// For a pop of one partition, which does not wait for the scan to reach it.
  std::optional<domain::partition_id> load_by_name(const std::string& name);
  /// Gives the pops that wait for this name their partition, if it exists now.
  void resolve(const std::string& name);
  /// Adds the partitions that the steps before the pop have released.
  void add_released(const serve_pop& pop);
  void on_entry(const applied_entry& entry);

private:
  /// Reads the partition's rows, unless it is known.
  void load(domain::partition_id id);
  void on_found(const std::string& name, domain::partition_id id);

  const group_context& context_;
  const consumer_group_identity& identity_;
  const subscription_tracker& subscription_;
  const progress_reader& stored_;
  consumer_group_state& state_;
  uint32_t empty_slices_ = 0; // in a row, in this pass
};

} // namespace queen::actors
