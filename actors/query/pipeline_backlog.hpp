// The backlog of a tenant's queues and consumer groups, for the topology view.
// Reads a bounded number of committed rows.

#pragma once

#include "actors/query/queue_view.hpp"

namespace queen::actors::queries {

struct queue_backlog {
  std::string name_space = {}, task = {};
  /// The largest lag of a group, or all retained messages if there is no group.
  uint64_t pending = 0;
  uint64_t dead_letters = 0;
  bool approximate = false;
  std::map<std::string, group_backlog> groups = {};
};

struct pipeline_backlog {
  std::map<std::string, queue_backlog> queues;
  bool truncated = false; // queues or groups were left out
};

/// Totals are shared equally among the queues and groups. Of a queue with more
/// partitions than its share, the newest are read.
struct pipeline_limits {
  size_t queues = 1'000, groups = 5'000;
  size_t positions = 400'000, blocks = 10'000, dead_letters = 20'000;
};

/// Reads the queues that `selects` accepts.
pipeline_backlog read_pipeline_backlog(
  const persistence::store& store, domain::time_us now,
  const domain::uuid& tenant,
  const std::function<bool(const domain::queue_record&)>& selects,
  const pipeline_limits& limits = {});

} // namespace queen::actors::queries
