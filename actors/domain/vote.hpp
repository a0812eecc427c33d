// What a participant of a call answers, as a plain value.

#pragma once

#include "actors/domain/effects.hpp"
#include "actors/domain/replies.hpp"

namespace queen::actors {

/// Names a call in flight in its raft group; given by the tenant group.
using call_id = uint64_t;

/// What became of a pushed item. `ordinal` counts the messages that the same
/// vote appends, so that offsets can be told once the entry has applied.
struct push_outcome {
  bool duplicate = false;
  bool in_call = false; // repeated in this call: `ordinal` is the first's
  uint32_t ordinal = 0;
  domain::uuid message_id;
  domain::offset_t offset = 0; // of a stored original
};

/// A participant's answer. `reason` none is a yes, which reserves what it
/// spoke about until `decided` or `applied`.
struct vote {
  call_id call = 0;
  uint32_t slot = 0;
  domain::refusal reason = domain::refusal::none;
  std::string error;
  uint32_t failed_kv = 0;
  domain::kv_result lost;
  // Parallel to the prepare's items; only the participant's own kind is filled.
  std::vector<domain::ack_result> acks;
  std::vector<push_outcome> pushes;
  std::vector<domain::kv_result> kv;
  std::vector<domain::timer_result> timers;
  domain::extend_reply extended;
  bool moved = false; // a cursor, by `move_group`
  std::vector<domain::effect> effects;
  /// Pops wait for what this appends, and could be served in the same sync:
  /// `decided` should tell the entry.
  bool awaited = false;
  /// Judged on effects that are decided and not applied yet: an answer that
  /// writes nothing must wait until they are.
  bool on_planned = false;
  /// Of a lease participant: the id of its live lease; nil: it has none.
  domain::uuid live_lease = {};
};

} // namespace queen::actors
