// The fields of the records that rows and effects share, and of a message as
// both have it.

#pragma once

#include "actors/domain/field_codec.hpp"

namespace queen::domain {

template <class Codec>
void describe(Codec& field, queue_record& x) {
  field(x.id);
  field(x.tenant);
  field(x.name);
  field(x.name_space);
  field(x.task);
  field(x.options.lease_time);
  field(x.options.retry_limit);
  field(x.options.dead_letter_queue);
  field(x.options.dlq_after_max_retries);
  field(x.options.dedup_window_seconds);
  field(x.options.delayed_processing);
  field(x.options.window_buffer);
  field(x.options.retention_enabled);
  field(x.options.retention_seconds);
  field(x.options.completed_retention_seconds);
  field(x.options.max_wait_time_seconds);
  field(x.options.encryption_enabled);
  field(x.options.priority);
  field(x.options.retry_delay);
  field(x.options.ttl);
  field(x.options.max_size);
  field(x.options.min_pop_wait_time);
  field(x.created_at);
  field.since(3, x.options.delivery_limit);
  field.since(6, x.options.max_queue_size);
  field.since(6, x.options.retention_sink_hold);
  field.since(6, x.options.retention_sink_hold_max_seconds, week_seconds);
}

template <class Codec>
void describe(Codec& field, dead_letter_ref& x) {
  field(x.queue);
  field(x.id);
}

template <class Codec>
void describe(Codec& field, cursor_record& x) {
  field(x.cursor);
  field(x.lease_id);
  field(x.batch_start);
  field(x.batch_end);
  field(x.expires_at);
  field(x.seen_below);
  field(x.redeliveries);
  field(x.retries);
  field(x.released_lease);
  field(x.released_start);
  field(x.released_end);
  field(x.released_hash);
  field.since(3, x.held_until);
  field.since(3, x.held_since);
  field.since(3, x.expired);
  field.since(5, x.worker);
  field.since(5, x.last_error);
  field.since(7, x.suspect_end);
  field.since(7, x.filter_floor);
}

template <class Codec>
void describe(Codec& field, past_filter& x) {
  field(x.where);
  field(x.until);
}

template <class Codec>
void describe(Codec& field, group_record& x) {
  field(x.queue);
  field(x.group);
  field(x.mode);
  field(x.since_index);
  field(x.from);
  field(x.conflation);
  field(x.created_at);
  field.since(3, x.paused);
  field.since(3, x.where);
  field.since(3, x.where_before);
  field.since(3, x.where_since);
  field.since(7, x.older_filters);
}

template <class Codec>
void describe(Codec& field, recurrence& x) {
  field(x.every_us);
  field(x.cron);
  field(x.time_zone);
  field(x.until);
  field(x.count);
  field(x.catches_up);
  field.since(7, x.skips_missed);
}

template <class Codec>
void describe(Codec& field, timer_runs& x) {
  field(x.how);
  field(x.run);
  field(x.due);
}

template <class Codec>
void describe(Codec& field, trace& x) {
  field(x.id);
  field(x.partition);
  field(x.transaction_id);
  field(x.group);
  field(x.event_type);
  field(x.names);
  field(x.data);
  field(x.queue);
  field(x.partition_name);
}

template <class Codec>
void describe(Codec& field, timer_record& x) {
  field(x.queue);
  field(x.timer_key);
  field(x.partition);
  field(x.txn);
  field(x.message_id);
  field(x.deliver_at);
  field(x.created_at);
  field(x.attempts);
  field(x.last_error);
  field(x.payload);
  field.since(3, x.headers);
  field.since(4, x.runs);
}

/// The writer only reads what it is given, but `describe` is one list for both
/// directions and therefore takes its struct as mutable.
template <class T>
void write_fields(field_writer& out, const T& value) {
  describe(out, const_cast<T&>(value));
}

// -- one message of an append -------------------------------------------------
//
//   message id (16)  flags (1)
//   [transaction id]  flag 1: it is not the message id's text
//   [trace id (16)]   flag 2
//   [producer sub]    flag 4
//   [headers]         flag 8, from level 3 on
//   [replay origin]   flag 16, from level 7 on
//   payload

namespace message_flag {
inline constexpr uint8_t transaction_id = 1;
inline constexpr uint8_t trace_id = 2;
inline constexpr uint8_t producer_sub = 4;
inline constexpr uint8_t headers = 8;
inline constexpr uint8_t replay_of = 16;
inline constexpr uint8_t all = 31;
} // namespace message_flag

/// The least that one message takes: id, flags, an empty payload's length.
inline constexpr size_t message_bytes_min = 18;

struct message_fields {
  uuid message_id;
  uint8_t flags = 0;
  std::string_view transaction_id; // empty without its flag
  std::optional<uuid> trace_id;
  std::string_view producer_sub, headers, replay_of, payload;
};

inline void write_message(field_writer& out, const stored_message& message,
                          bool own_transaction_id) {
  out.id(message.message_id);
  uint8_t flags = 0;
  if (own_transaction_id)
    flags |= message_flag::transaction_id;
  if (message.trace_id)
    flags |= message_flag::trace_id;
  if (!message.producer_sub.empty())
    flags |= message_flag::producer_sub;
  if (!message.headers.empty())
    flags |= message_flag::headers;
  if (!message.replay_of.empty())
    flags |= message_flag::replay_of;
  out.byte(flags);
  if (own_transaction_id)
    out.text(message.transaction_id);
  if (message.trace_id)
    out.id(*message.trace_id);
  if (!message.producer_sub.empty())
    out.text(message.producer_sub);
  if (!message.headers.empty())
    out.text(message.headers);
  if (!message.replay_of.empty())
    out.text(message.replay_of);
  out.text(message.payload.view);
}

inline message_fields read_message(field_reader& in) {
  message_fields message;
  message.message_id = in.id();
  message.flags = in.byte();
  if (message.flags & ~message_flag::all)
    in.fail();
  if (message.flags & message_flag::transaction_id)
    message.transaction_id = in.text();
  if (message.flags & message_flag::trace_id)
    message.trace_id = in.id();
  if (message.flags & message_flag::producer_sub)
    message.producer_sub = in.text();
  if (message.flags & message_flag::headers)
    message.headers = in.text();
  if (message.flags & message_flag::replay_of)
    message.replay_of = in.text();
  message.payload = in.text();
  return message;
}

/// An upper bound of what write_message writes.
inline size_t message_bytes_max(const stored_message& message) {
  return 16 + 1 + 16 + 5 * 10 + message.transaction_id.size() +
         message.replay_of.size() + message.producer_sub.size() +
         message.headers.size() + message.payload.view.size();
}

} // namespace queen::domain
