// Assigns actors to lanes, the scheduler's shards. The actors of a lane run one
// at a time, on the thread that owns the lane, so they may use direct dispatch
// (direct_dispatch.hpp). Messages between lanes go through mailboxes, unless
// one thread owns all lanes. With several lanes, a Raft group's partitions are
// spread over them, each together with its leases and the transactions that
// start there, so that one request's data stays on one core.

#pragma once

#include "actors/domain/ids.hpp"
#include "actors/runtime/direct_dispatch.hpp"

#include <vector>

namespace queen::actors {

struct lane {
  size_t number = 0;
  dispatch_table_ptr dispatch_table; // null: direct dispatch is off
};

enum class lane_role : uint8_t { tenant_group, consumer_groups, raft, applier };

class lane_plan {
public:
  /// A single lane without direct dispatch.
  lane_plan() : lanes_(1) {}
  /// `count` lanes with direct dispatch.
  explicit lane_plan(size_t count)
    : tables_(std::make_shared<lane_tables>(count)) {
    for (size_t i = 0; i < count; ++i)
      lanes_.push_back({i, dispatch_table_ptr{tables_, &tables_->lanes[i]}});
  }
  /// For the scheduler, which records when one thread owns all lanes. Null if
  /// direct dispatch is off.
  const std::shared_ptr<lane_tables>& tables() const { return tables_; }

  size_t count() const { return lanes_.size(); }
  /// The lane of an actor that serves a whole Raft group.
  const lane& of(lane_role role, uint32_t group) const {
    return at(group + static_cast<size_t>(role) * role_lanes() / roles);
  }
  /// The lane of a partition, its leases and the transactions that start with
  /// it.
  const lane& of_partition(uint32_t group, domain::partition_id id) const {
    auto reserved = role_lanes();
    return at(group + reserved + id % (lanes_.size() - reserved));
  }
  /// These participants stay out of the roles' lanes, which saturate first.
  const lane& of_kv(uint32_t group) const { return of_partition(group, 0); }
  const lane& of_timer_wheel(uint32_t group) const {
    return of_partition(group, 1);
  }

private:
  static constexpr size_t roles = 4;
  /// From six lanes on, each role has its own; below that the roles share half
  /// of the lanes.
  size_t role_lanes() const {
    return lanes_.size() >= 6 ? roles : lanes_.size() / 2;
  }
  const lane& at(size_t number) const { return lanes_[number % lanes_.size()]; }

  std::shared_ptr<lane_tables> tables_;
  std::vector<lane> lanes_;
};

} // namespace queen::actors
