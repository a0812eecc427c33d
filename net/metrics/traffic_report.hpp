// How a tenant's messages flow through one node, or through several after
// merging: the input of the topology and workers routes.

#pragma once

#include "actors/domain/ids.hpp"
#include "config/error.hpp"
#include "persistence/format_level.hpp"

#include <map>
#include <string>
#include <vector>

namespace queen::net {

struct traffic_count {
  uint64_t total = 0;  // since the node started
  uint64_t recent = 0; // in the last rolling_count::window_s seconds

  double per_second() const;
  void add(const traffic_count& other);
  bool operator==(const traffic_count&) const = default;
};

struct queue_traffic {
  traffic_count pushed = {};
  traffic_count external = {}; // pushed by requests without acks
  bool operator==(const queue_traffic&) const = default;
};

struct consumption {
  traffic_count popped = {}, acked = {}, failed = {};
  void add(const consumption& other);
  bool operator==(const consumption&) const = default;
};

/// A consumer group on a queue.
struct stage_id {
  std::string queue, group;
  auto operator<=>(const stage_id&) const = default;
};

struct edge_id {
  stage_id from;
  std::string to;
  bool via_timer = false;
  auto operator<=>(const edge_id&) const = default;
};

struct edge_traffic {
  traffic_count messages = {};
  domain::time_us last_seen = 0;
  bool operator==(const edge_traffic&) const = default;
};

/// Exactly one member is set, unless neither is known.
struct worker_id {
  std::string name = {}, address = {};
  auto operator<=>(const worker_id&) const = default;
};

/// Several processes can share a worker's name or address, so a current pop
/// hides one of an older SDK only after this time.
inline constexpr int64_t older_sdk_mark_s = 60;

struct worker_traffic {
  consumption counts = {};
  std::string address = {}; // of its last pop
  std::string last_error = {};
  domain::time_us last_seen = 0, last_failed = 0;
  /// The newest leases of a worker without a name, since their rows do not
  /// identify it.
  std::vector<domain::uuid> leases = {};
  bool older_sdk = false;
  bool operator==(const worker_traffic&) const = default;
};

struct stage_traffic {
  consumption counts = {};
  std::map<worker_id, worker_traffic> workers = {};
  bool operator==(const stage_traffic&) const = default;
};

struct traffic_report {
  std::map<std::string, queue_traffic> queues;
  std::map<stage_id, stage_traffic> stages;
  std::map<edge_id, edge_traffic> edges;
  bool truncated = false; // a node reached a limit and skipped some traffic

  void merge(const traffic_report& other);
  bool operator==(const traffic_report&) const = default;
};

/// `level` is one that the recipient reads.
std::string encode(const traffic_report& report,
                   format_level level = newest_level);
/// Errors: damaged.
result<traffic_report> decode_traffic_report(std::string_view bytes);

} // namespace queen::net
