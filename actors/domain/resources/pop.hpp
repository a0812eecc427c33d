// Pops, their explanation, and the extension of their leases.

#pragma once

#include "actors/domain/attempt_stamp.hpp"
#include "actors/domain/resources/messages.hpp"

#include <optional>
#include <string>
#include <vector>

namespace queen::domain {

enum class subscription_mode : uint8_t { from_new, all, timestamp };

/// As `from` without the mode `timestamp`: the client named no start. The mode
/// is then `all`. Below format level 11 it is `from_new`, and the leader may
/// choose another.
inline constexpr time_us default_start = 1;

inline constexpr uint32_t pop_partitions_max = 64;

struct pop {
  uuid request_id;
  uuid tenant;
  std::optional<std::string> queue; // absent: discovery by labels below
  std::optional<std::string> partition;
  std::string name_space, task;
  std::string group{queue_mode_group};
  uint32_t batch = 200;
  uint32_t partitions = 1;
  std::optional<uint32_t> lease_seconds; // absent: the queue's leaseTime
  bool wait = false;
  uint32_t timeout_ms = 30000;
  subscription_mode mode = subscription_mode::from_new;
  time_us from = 0; // mode timestamp; see also default_start
  bool auto_ack = false;
  bool conflation = false;
  bool autopilot = false;
  /// Claims nothing; reports what holds messages back.
  bool explain = false;
  std::string where; // as `where::text` writes it; empty: the call has none
  /// The client's name for itself, or the subject of its token; shown with its
  /// leases.
  std::string worker;
  /// The KV namespace from which to read each partition's state; empty: none.
  std::string state_namespace;
  uint32_t per_partition = 0; // messages from one partition; 0: no limit
  /// Shared by a client's attempts of one pop; nil: it has no name.
  uuid name = {};
  /// The member of each payload that names its marker; empty: none.
  std::string once_field = {};
  attempt_stamp attempt = {};  // of a named pop
  bool requires_queue = false; // fails if the queue does not exist
  /// Set only with `auto_ack`, because the history omits leases.
  std::string principal = {};
  /// The client names itself or the pop, but states no level of 11 or more.
  bool older_sdk = false;
  /// The group must have no filter.
  bool requires_no_filter = false;
  /// The group's conflation must equal `conflation`.
  bool states_conflation = false;

  uint32_t wait_ms() const { return wait ? timeout_ms : 0; }
  void set_wait_ms(uint32_t ms) { timeout_ms = ms; }
  const pop* pop_part() const { return this; }
};
template <class Codec>
void describe(Codec& field, pop& x) {
  field(x.request_id);
  field(x.tenant);
  field(x.queue);
  field(x.partition);
  field(x.name_space);
  field(x.task);
  field(x.group);
  field(x.batch);
  field(x.partitions);
  field(x.lease_seconds);
  field(x.wait);
  field(x.timeout_ms);
  field(x.mode);
  field(x.from);
  field(x.auto_ack);
  field(x.conflation);
  field(x.autopilot);
  field.since(3, x.explain);
  field.since(3, x.where);
  field.since(5, x.worker);
  field.since(7, x.state_namespace);
  field.since(7, x.per_partition);
  field.since(9, x.name);
  field.since(9, x.once_field);
  field.since(10, x.attempt);
  field.since(10, x.requires_queue);
  field.since(10, x.principal);
  field.since(11, x.older_sdk);
  field.since(11, x.requires_no_filter);
  field.since(11, x.states_conflation);
}

struct popped_partition {
  std::string queue, partition;
  partition_id id = 0;
  std::vector<message_view> messages;
  // deliveryAttempt of messages below `seen_below` is `attempt`, of the others
  // 1
  offset_t seen_below = 0;
  uint32_t attempt = 1;
  /// The retries that the first message has spent; the others have spent none.
  /// Absent if a member could not read it.
  std::optional<uint32_t> retries = std::nullopt;
  /// An earlier lease on these messages expired, so they may have crashed a
  /// worker. False if a member could not read it.
  bool after_expiry = false;
  /// Changes with each restore or forced recovery. Absent if the pop names no
  /// worker, or a member could not read it.
  std::optional<uint64_t> timeline = std::nullopt;
  uint64_t cursor_epoch = 0; // only with `timeline`; see cursor_record::epoch
};
template <class Codec>
void describe(Codec& field, popped_partition& x) {
  field(x.queue);
  field(x.partition);
  field(x.id);
  field(x.messages);
  field(x.seen_below);
  field(x.attempt);
  field.since(7, x.retries);
  field.since(8, x.after_expiry);
  field.since(10, x.timeline);
  field.since(10, x.cursor_epoch);
}

/// The key that is named after a leased partition.
struct partition_key_state {
  std::string value;     // JSON text
  version_t version = 0; // 0: the key does not exist
};
template <class Codec>
void describe(Codec& field, partition_key_state& x) {
  field(x.value);
  field(x.version);
}

/// The KV namespace in which the SDKs keep the markers of `step.once`.
inline constexpr std::string_view once_namespace = "queen-once";

struct once_marker {
  std::string key;       // without the group's prefix
  version_t version = 0; // 0: it is not set
};
template <class Codec>
void describe(Codec& field, once_marker& x) {
  field(x.key);
  field(x.version);
}

struct pop_reply {
  std::vector<popped_partition> partitions; // empty: 204
  uuid lease_id;                            // nil: autoAck
  std::string group;
  // The group's stored settings; none: the same as the pop's.
  std::optional<bool> conflates = std::nullopt;
  bool filters = false;
  /// Parallel to `partitions` if the pop asked for it, otherwise empty.
  std::vector<partition_key_state> state = {};
  /// The number of partitions that an autopilot pop was allowed; 0: the pop's.
  uint32_t partitions_max = 0;
  std::vector<once_marker> markers = {}; // for some or all messages
};
template <class Codec>
void describe(Codec& field, pop_reply& x) {
  field(x.partitions);
  field(x.lease_id);
  field(x.group);
  field.since(3, x.conflates);
  field.since(3, x.filters);
  field.since(7, x.state);
  field.since(7, x.partitions_max);
  field.since(9, x.markers);
}

/// Why a partition delivers nothing to a group, in the order of the API's
/// listing.
enum class hold_reason : uint8_t {
  leased,
  retry_delay,
  paused,
  delayed,
  window,
  filtered,
  ready, // nothing does
  older,
  rate_limit,
  concurrency_limit
};

/// A partition that has messages for the group.
struct held_partition {
  std::string queue, partition;
  partition_id id = 0;
  uint64_t pending = 0;
  hold_reason reason = hold_reason::ready;
  time_us until = 0; // 0: no time ends it
  uuid lease_id;     // of `leased`
  /// `pending` is an upper bound: the filter was not applied to all messages.
  bool approximate = false;
};
template <class Codec>
void describe(Codec& field, held_partition& x) {
  field(x.queue);
  field(x.partition);
  field(x.id);
  field(x.pending);
  field.choice(x.reason, hold_reason::concurrency_limit);
  field(x.until);
  field(x.lease_id);
  field.since(7, x.approximate);
}

struct explain_reply {
  std::vector<held_partition> partitions;
};
template <class Codec>
void describe(Codec& field, explain_reply& x) {
  field(x.partitions);
}

struct extend_lease {
  uuid tenant;
  std::string lease_id; // as sent
  std::optional<uint32_t> seconds;
};
template <class Codec>
void describe(Codec& field, extend_lease& x) {
  field(x.tenant);
  field(x.lease_id);
  field(x.seconds);
}

struct extend_reply {
  uint32_t renewed = 0;
  time_us expires_at = 0;
  std::string error;
  /// The renewed partitions; empty if a member could not read them.
  std::vector<partition_id> partitions = {};
};
template <class Codec>
void describe(Codec& field, extend_reply& x) {
  field(x.renewed);
  field(x.expires_at);
  field(x.error);
  field.since(7, x.partitions);
}

} // namespace queen::domain
