// The field lists of the records that rows and effects share, and the encoding
// of one message.

#pragma once

#include "actors/domain/field_codec.hpp"

namespace queen::domain {

template <class Codec>
void describe(Codec& field, defined_option& record) {
  field(record.name);
  field(record.value);
}

template <class Codec>
void describe(Codec& field, queue_record& record) {
  field(record.id);
  field(record.tenant);
  field(record.name);
  field(record.name_space);
  field(record.task);
  field(record.options.lease_time);
  field(record.options.retry_limit);
  field(record.options.dead_letter_queue);
  field(record.options.dlq_after_max_retries);
  field(record.options.dedup_window_seconds);
  field(record.options.delayed_processing);
  field(record.options.window_buffer);
  field(record.options.retention_enabled);
  field(record.options.retention_seconds);
  field(record.options.completed_retention_seconds);
  field(record.options.max_wait_time_seconds);
  field(record.options.encryption_enabled);
  field(record.options.priority);
  field(record.options.retry_delay);
  field(record.options.ttl);
  field(record.options.max_size);
  field(record.options.min_pop_wait_time);
  field(record.created_at);
  field.since(3, record.options.delivery_limit);
  field.since(6, record.options.max_queue_size);
  field.since(6, record.options.retention_sink_hold);
  field.since(6, record.options.retention_sink_hold_max_seconds, week_seconds);
  field.since(7, record.options.unordered);
  field.since(7, record.options.idle_partition_seconds);
  field.since(7, record.options.retry_backoff, 1.0);
  field.since(7, record.options.retry_delay_max, week_ms);
  field.since(7, record.options.retry_jitter);
  field.since(7, record.options.max_stored_bytes);
  field.since(11, record.definition);
}

template <class Codec>
void describe(Codec& field, dead_letter_ref& record) {
  field(record.queue);
  field(record.id);
}

template <class Codec>
void describe(Codec& field, job_end& record) {
  field.choice(record.status, job_status::skipped);
  field(record.at);
  field(record.attempts);
  field(record.retries);
  field(record.error);
}

template <class Codec>
void describe(Codec& field, cursor_record& record) {
  field(record.cursor);
  field(record.lease_id);
  field(record.batch_start);
  field(record.batch_end);
  field(record.expires_at);
  field(record.seen_below);
  field(record.redeliveries);
  field(record.retries);
  field(record.released_lease);
  field(record.released_start);
  field(record.released_end);
  field(record.released_hash);
  field.since(3, record.held_until);
  field.since(3, record.held_since);
  field.since(3, record.expired);
  field.since(5, record.worker);
  field.since(5, record.last_error);
  field.since(7, record.suspect_end);
  field.since(7, record.filter_floor);
  field.since(7, record.jitter_draw);
  field.since(8, record.end);
  field.since(10, record.epoch);
  field.since(10, record.renewed_at);
  field.since(11, record.exact_acks);
}

template <class Codec>
void describe(Codec& field, past_filter& record) {
  field(record.where);
  field(record.until);
}

template <class Codec>
void describe(Codec& field, group_record& record) {
  field(record.queue);
  field(record.group);
  field(record.mode);
  field(record.since_index);
  field(record.from);
  field(record.conflation);
  field(record.created_at);
  field.since(3, record.paused);
  field.since(3, record.where);
  field.since(3, record.where_before);
  field.since(3, record.where_since);
  field.since(7, record.older_filters);
}

template <class Codec>
void describe(Codec& field, recurrence& record) {
  field(record.every_us);
  field(record.cron);
  field(record.time_zone);
  field(record.until);
  field(record.count);
  field(record.catches_up);
  field.since(7, record.skips_missed);
}

template <class Codec>
void describe(Codec& field, timer_runs& record) {
  field(record.rule);
  field(record.run);
  field(record.due);
}

template <class Codec>
void describe(Codec& field, trace& record) {
  field(record.id);
  field(record.partition);
  field(record.transaction_id);
  field(record.group);
  field(record.event_type);
  field(record.names);
  field(record.data);
  field(record.queue);
  field(record.partition_name);
}

template <class Codec>
void describe(Codec& field, timer_record& record) {
  field(record.queue);
  field(record.timer_key);
  field(record.partition);
  field(record.txn);
  field(record.message_id);
  field(record.deliver_at);
  field(record.created_at);
  field(record.attempts);
  field(record.last_error);
  field(record.payload);
  field.since(3, record.headers);
  field.since(4, record.runs);
}

template <class Codec>
void describe(Codec& field, rewrite_progress& record) {
  field(record.pass);
  field(record.next);
  field(record.done);
  field(record.rewritten);
  field(record.unreadable);
  field(record.old_keys);
}

/// `describe` serves both directions and so takes a mutable reference; the
/// writer does not modify the value.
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

/// The smallest encoded message: id, flags and the length of an empty payload.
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
