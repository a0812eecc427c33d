// Messages as they are pushed, acknowledged and read.

#pragma once

#include "actors/domain/ids.hpp"

#include <memory>
#include <optional>
#include <string>

namespace queen::domain {

struct push_item {
  std::string queue;
  std::string partition{default_partition};
  std::string transaction_id; // empty: the message id's text
  uuid message_id;
  std::optional<uuid> trace_id;
  slice payload;              // JSON text as received
  std::string producer_sub;   // empty: null on the wire
  std::string headers;        // a JSON object; empty: none
  std::string replay_of = {}; // an encoded replay_origin; empty: not a copy
  /// The partition's name is complete even in an unordered queue.
  bool exact_partition = false;

  /// The client gave no transaction id.
  bool has_generated_id() const { return transaction_id.empty(); }
};
template <class Codec>
void describe(Codec& field, push_item& x) {
  field(x.queue);
  field(x.partition);
  field(x.transaction_id);
  bool generated = x.has_generated_id(); // ignored when read
  field(generated);
  field(x.message_id);
  field(x.trace_id);
  field(x.payload);
  field(x.producer_sub);
  field.since(3, x.headers);
  field.since(7, x.replay_of);
  field.since(7, x.exact_partition);
}

struct push_result {
  bool duplicate = false;
  uuid message_id;     // the original's for a duplicate
  offset_t offset = 0; // the original's for a duplicate
};
template <class Codec>
void describe(Codec& field, push_result& x) {
  field(x.duplicate);
  field(x.message_id);
  field(x.offset);
}

enum class ack_status : uint8_t { completed, failed, retry, dlq };

struct ack_item {
  std::string transaction_id;
  partition_id partition = 0; // 0: the text was no partition id, so unknown
  std::string group{queue_mode_group};
  std::optional<std::string> lease_id; // as sent; may be no UUID at all
  ack_status status = ack_status::completed;
  std::string error; // kept on a dead letter
  /// The retry delay for messages that this ack redelivers; none: the queue's
  /// retryDelay.
  std::optional<uint32_t> delay_ms;
  /// It also completes the unfinished messages before its own.
  bool through = false;
};
template <class Codec>
void describe(Codec& field, ack_item& x) {
  field(x.transaction_id);
  field(x.partition);
  field(x.group);
  field(x.lease_id);
  field.choice(x.status, ack_status::dlq);
  field(x.error);
  field.since(3, x.delay_ms);
  field.since(11, x.through);
}

struct ack_result {
  bool success = false;
  std::string error; // empty: null
  bool dlq = false;
  bool lease_released = false;
  bool noop = false;
  /// Messages before this one that the ack completed without naming them.
  uint64_t also_completed = 0;
};
template <class Codec>
void describe(Codec& field, ack_result& x) {
  field(x.success);
  field(x.error);
  field(x.dlq);
  field(x.lease_released);
  field(x.noop);
  field.since(7, x.also_completed);
}

/// One stored message, as readers see it. Strings are slices of the stored row.
struct message_view {
  offset_t offset = 0;
  uuid message_id;
  std::string_view transaction_id;
  std::optional<uuid> trace_id;
  std::string_view payload;
  std::string_view producer_sub; // empty: null
  time_us created_at = 0;
  std::string_view headers;          // a JSON object; empty: none
  std::shared_ptr<const void> owner; // keeps the views alive
  std::string_view replay_of = {};   // an encoded replay_origin, or empty
};

} // namespace queen::domain
