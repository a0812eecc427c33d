// Checks the leases and deliveries of one consumer group, in the order of the
// committed log, against its flow policies.

#pragma once

#include "tests/sim/checkers/history.hpp"

#include <map>

namespace queen::sim {

struct rate_bound {
  int64_t messages = 0; // 0: no limit
  int64_t per_ms = 0, burst = 0;

  bool operator==(const rate_bound&) const = default;
};

struct flow_bounds {
  uint32_t concurrency = 0; // 0: no limit
  rate_bound rate = {};
};

/// The limits of a policy. The default value stands for no policy.
struct flow_rules {
  flow_bounds group = {};
  std::string separator = {};
  flow_bounds per_key = {};
  /// Limits that a named key lacks come from `per_key`.
  std::map<std::string, flow_bounds> keys = {};
};

struct flow_event {
  enum class kind : uint8_t {
    grant,   // ends the partition's previous lease, if any
    renewal, // an extension or a partial ack, which found the lease live
    end
  };
  kind type = kind::grant;
  std::string partition;
  int64_t stamp = 0;
  int64_t expires_at = 0; // 0: there is no lease, as with autoAck
  int64_t messages = 0;   // of a grant
  /// The policies under which a grant may have been decided, as positions in
  /// the history: from the one that was confirmed before its pop was sent, to
  /// the one that precedes it in the log.
  size_t first_policy = 0, last_policy = 0;
};

struct flow_history {
  std::vector<flow_rules> policies{flow_rules{}};
  std::vector<flow_event> events;
};

/// A grant is held to the limits on which all of its policies agree.
complaints check_concurrency(const flow_history& history);
/// An interval continues across policies that leave the rate as it is.
complaints check_rate(const flow_history& history);

} // namespace queen::sim
