// Commands that list, replay and remove dead letters.

#pragma once

#include "actors/domain/resources/messages.hpp"

#include <optional>
#include <string>
#include <vector>

namespace queen::domain {

struct list_dead_letters {
  static constexpr bool read_only = true;
  uuid tenant;
  std::optional<std::string> queue, group;
  uint32_t limit = 100, offset = 0;
};
template <class Codec>
void describe(Codec& field, list_dead_letters& x) {
  field(x.tenant);
  field(x.queue);
  field(x.group);
  field(x.limit);
  field(x.offset);
}

struct dead_letter_view {
  uuid id;
  std::string queue, partition;
  partition_id partition_number = 0;
  std::string transaction_id, group, error;
  uint32_t retry_count = 0;
  time_us failed_at = 0;
  std::string payload;
};
template <class Codec>
void describe(Codec& field, dead_letter_view& x) {
  field(x.id);
  field(x.queue);
  field(x.partition);
  field(x.partition_number);
  field(x.transaction_id);
  field(x.group);
  field(x.error);
  field(x.retry_count);
  field(x.failed_at);
  field(x.payload);
}

struct dead_letters_reply {
  std::vector<dead_letter_view> messages;
  uint64_t total = 0;
};
template <class Codec>
void describe(Codec& field, dead_letters_reply& x) {
  field(x.messages);
  field(x.total);
}

/// Pushes a dead letter's message again and removes the dead letter.
struct replay_dead_letter {
  uuid request_id; // the pushed message's id, too
  uuid tenant;
  uuid id; // nil: the newest dead letter of the message below
  partition_id partition = 0;
  std::string transaction_id;
  std::optional<std::string> to_queue, to_partition;
  std::string principal;
  bool own_group_only = false; // only the dead letter's group gets the copy
  /// Like `own_group_only`, unless the copy goes to another queue.
  bool own_group_unless_moved = false;
};
template <class Codec>
void describe(Codec& field, replay_dead_letter& x) {
  field(x.request_id);
  field(x.tenant);
  field(x.id);
  field(x.partition);
  field(x.transaction_id);
  field(x.to_queue);
  field(x.to_partition);
  field.since(5, x.principal);
  field.since(7, x.own_group_only);
  field.since(11, x.own_group_unless_moved);
}

struct replay_reply {
  enum class result : uint8_t { gone, moved, duplicate };
  result outcome = result::gone;
  uuid id; // of the dead letter
  std::string queue, partition, group, transaction_id;
  push_result pushed;
};
template <class Codec>
void describe(Codec& field, replay_reply& x) {
  field.choice(x.outcome, replay_reply::result::duplicate);
  field(x.id);
  field(x.queue);
  field(x.partition);
  field(x.group);
  field(x.transaction_id);
  field(x.pushed);
}

/// Replays all that match, each partition's in their order.
struct replay_dead_letters {
  uuid tenant;
  std::string queue;
  std::optional<std::string> group, partition, signature;
  std::string where;        // empty: all
  time_us from = 0, to = 0; // failure time, inclusive
  uint32_t limit = 1000;
  bool dry_run = false;
  std::string principal;
  bool own_group_only = false; // only the dead letter's group gets the copy
  /// The queue must exist and be unordered.
  bool jobs_only = false;
  std::vector<std::string> job_names = {}; // empty: all
  /// Unless nil: all attempts with this id share the limit.
  uuid replay_id = {};
};
template <class Codec>
void describe(Codec& field, replay_dead_letters& x) {
  field(x.tenant);
  field(x.queue);
  field(x.group);
  field(x.partition);
  field(x.signature);
  field(x.where);
  field(x.from);
  field(x.to);
  field(x.limit);
  field(x.dry_run);
  field.since(5, x.principal);
  field.since(7, x.own_group_only);
  field.since(9, x.jobs_only);
  field.since(9, x.job_names);
  field.since(10, x.replay_id);
}

/// The result of a bulk replay.
struct replays_reply {
  uint64_t matched = 0, moved = 0, duplicate = 0;
  uint64_t remaining = 0; // matches that were not reached
  /// Of a dry run: groups that would receive another group's dead letter.
  std::vector<std::string> other_groups = {};
};
template <class Codec>
void describe(Codec& field, replays_reply& x) {
  field(x.matched);
  field(x.moved);
  field(x.duplicate);
  field(x.remaining);
  field.since(7, x.other_groups);
}

/// Removes one message's dead letters, or those of a queue that match.
struct remove_dead_letters {
  uuid tenant;
  std::optional<std::string> queue, group;
  partition_id partition = 0;
  std::string transaction_id;
  std::optional<std::string> signature; // see signature.hpp
  std::string principal;
  std::optional<time_us> to = {}; // latest failure time, inclusive
};
template <class Codec>
void describe(Codec& field, remove_dead_letters& x) {
  field(x.tenant);
  field(x.queue);
  field(x.group);
  field(x.partition);
  field(x.transaction_id);
  field.since(3, x.signature);
  field.since(5, x.principal);
  field.since(10, x.to);
}

} // namespace queen::domain
