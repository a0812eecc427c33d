// Operations on timers, and the queries that read them.

#pragma once

#include "actors/domain/ids.hpp"
#include "actors/domain/recurrence.hpp"

#include <optional>
#include <string>
#include <vector>

namespace queen::domain {

enum class timer_op_kind : uint8_t { schedule, reschedule, cancel };

struct timer_op {
  timer_op_kind kind = timer_op_kind::schedule;
  std::string queue;
  std::string timer_key;
  std::string partition{default_partition};
  int64_t delay_us = 0;
  std::string txn; // schedule: the promised transactionId (the message id's
                   // text when absent); cancel: echoed
  uuid message_id; // promised id of the message
  slice payload;   // JSON text of the future message
  // These abort the transaction when the timer is reached, after acks, pushes
  // and KV. An oversized payload is not carried.
  bool beyond_horizon = false;
  bool payload_too_large = false;
  /// The timer fires; its message is among the request's pushes. The timer
  /// wheel sets this when the timer is due.
  bool fire = false;
  std::string headers; // of the future message
  std::optional<recurrence> recurs;
  /// With `fire`: a client requested it, so the tenant group adds the message.
  bool manual = false;
  /// For a recurring timer: the message id of its next run, or of a manual one.
  uuid next_id;
  /// Keeps the next run of a stored timer that has the same rule.
  bool ensure = false;
  /// With `fire`: the run was missed, so it is skipped without a message.
  bool skip = false;
  /// Unless nil: a repeat within the queue's dedup window changes nothing.
  uuid dedup_id = {};
};

enum class timer_status : uint8_t {
  scheduled,
  rescheduled,
  cancelled,
  absent,
  fired,
  kept // by `ensure`: the next run is unchanged
};

struct timer_result {
  timer_status status = timer_status::absent;
  std::string txn;
  uuid message_id;
  time_us deliver_at = 0;
};

struct timer_view {
  std::string queue, timer_key, partition, txn;
  uuid message_id;
  time_us deliver_at = 0, created_at = 0;
  std::string payload;
  uint32_t attempts = 0;
  std::string last_error;
  std::string headers;
  std::optional<timer_runs> runs = std::nullopt;
};
template <class Codec>
void describe(Codec& field, timer_view& x) {
  field(x.queue);
  field(x.timer_key);
  field(x.partition);
  field(x.txn);
  field(x.message_id);
  field(x.deliver_at);
  field(x.created_at);
  field(x.payload);
  field(x.attempts);
  field(x.last_error);
  field.since(3, x.headers);
  field.since(4, x.runs);
}

struct peek_timer {
  static constexpr bool repeatable_read = true;
  static constexpr bool read_only = true;
  uuid tenant;
  std::string queue, timer_key;
};
template <class Codec>
void describe(Codec& field, peek_timer& x) {
  field(x.tenant);
  field(x.queue);
  field(x.timer_key);
}

struct peek_timer_reply {
  std::optional<timer_view> timer;
};
template <class Codec>
void describe(Codec& field, peek_timer_reply& x) {
  field(x.timer);
}

struct list_timers {
  static constexpr bool repeatable_read = true;
  static constexpr bool read_only = true;
  uuid tenant;
  std::string queue;
  std::string after;
  uint32_t limit = 100;
  bool count_only = false;
  std::string prefix; // count mode
};
template <class Codec>
void describe(Codec& field, list_timers& x) {
  field(x.tenant);
  field(x.queue);
  field(x.after);
  field(x.limit);
  field(x.count_only);
  field(x.prefix);
}

struct list_timers_reply {
  std::vector<timer_view> rows;
  bool truncated = false;
  std::string next_after;
  uint64_t count = 0;
};
template <class Codec>
void describe(Codec& field, list_timers_reply& x) {
  field(x.rows);
  field(x.truncated);
  field(x.next_after);
  field(x.count);
}

} // namespace queen::domain
