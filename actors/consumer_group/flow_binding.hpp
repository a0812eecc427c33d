// Connects a consumer group's flow policy to the store and the node: loads the
// policy and the live leases, answers reports and meters throttling. Use only
// inside the consumer group's activation.

#pragma once

#include "actors/consumer_group/consumer_group_messages.hpp"
#include "actors/consumer_group/partition_progress.hpp"
#include "actors/protocol/group_context.hpp"

namespace queen::actors {

class flow_binding {
public:
  /// The references must outlive this object.
  flow_binding(const group_context& context, const progress_reader& stored,
               consumer_group_state& state, queue_counters::series names)
    : context_(context), stored_(stored), state_(state),
      names_(std::move(names)) {}

  /// The queue was created, or deleted if `queue` is 0.
  void set_queue(domain::queue_id queue);
  /// Call before the first claim. A policy that is found in the store may have
  /// been enforced by another leader, so its buckets start empty.
  void load();
  /// Like `load`, with the policy that precedes a change.
  void load(const std::optional<domain::flow_policy>& current);
  /// `busy`: the pops that have claims.
  void on_changed(const std::optional<domain::flow_policy>& policy,
                  std::set<ticket_id> busy);

  /// A policy needs the name of each candidate, and the store lacks that of a
  /// new partition between these two calls.
  void on_planned(const planned_append& append);
  void on_created(domain::partition_id id) { unstored_names_.erase(id); }

  /// Performs `scan_for_flow`. `add` receives the partitions of a key.
  void scan_slice(const std::function<void(const partition_progress&)>& add);
  void add_report(report_flow report) { reports_.push_back(std::move(report)); }
  /// Call whenever the state has nothing more to do.
  void publish();
  /// Whether unloading the consumer group would lose nothing.
  bool can_unload() const;

private:
  std::optional<domain::flow_policy> stored_policy() const;
  void start(const domain::flow_policy& policy,
             std::optional<domain::time_us> empty_at, std::set<ticket_id> busy);
  void meter_throttling();
  std::string name_of(domain::partition_id partition) const;

  const group_context& context_;
  const progress_reader& stored_;
  consumer_group_state& state_;
  queue_counters::series names_;
  domain::queue_id queue_ = 0;
  bool loaded_ = false;
  std::string next_lease_;
  std::map<domain::partition_id, std::string> unstored_names_;
  std::vector<report_flow> reports_;
  domain::hold_reason throttled_by_ = domain::hold_reason::ready;
  domain::time_us throttled_since_ = 0;
};

} // namespace queen::actors
