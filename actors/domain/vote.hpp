// A participant's vote on a transaction, as a plain value.

#pragma once

#include "actors/domain/effects.hpp"
#include "actors/domain/replies.hpp"

namespace queen::actors {

/// Identifies an in-flight transaction within its Raft group. Assigned by the
/// sequencer.
using sequence_number = uint64_t;

using transaction_ptr = std::shared_ptr<const domain::transaction>;
using extend_lease_ptr = std::shared_ptr<const domain::extend_lease>;
using move_group_ptr = std::shared_ptr<const domain::move_group>;

/// A command that participants vote on. Only leases take part in an extension
/// or a seek. The pointer is never null.
using voted_command =
  std::variant<transaction_ptr, extend_lease_ptr, move_group_ptr>;

inline std::string_view principal_of(const voted_command& command) {
  if (const auto* transaction = std::get_if<transaction_ptr>(&command))
    return (*transaction)->principal;
  if (const auto* seek = std::get_if<move_group_ptr>(&command))
    return (*seek)->principal;
  return {};
}

/// The outcome of one pushed item. `ordinal` is its position among the messages
/// that this vote appends, which gives its offset once the entry is applied.
struct push_outcome {
  bool duplicate = false;
  bool in_call =
    false; // repeats an earlier item of the request, whose `ordinal` it has
  uint32_t ordinal = 0;
  domain::uuid message_id;
  domain::offset_t offset = 0; // of a stored original
};

/// What a participant wants to receive as soon as the entry is proposed. Each
/// includes those before it.
enum class commit_notice : uint8_t {
  none, // it waits until the entry has applied
  decision,
  entry,
  sync_hold // a pop may follow in the same disk sync
};

/// A vote without an abort reason is a yes. It reserves the state that it
/// depends on until the transaction is aborted or applied.
struct vote {
  sequence_number sequence = 0;
  uint32_t slot = 0;
  domain::abort_reason reason = domain::abort_reason::none;
  std::string error;
  /// The operation that caused the rejection, among those of its kind.
  std::optional<uint32_t> failed_item = std::nullopt;
  /// The rejection is reported only if no other participant has one.
  bool checked_last = false;
  uint32_t failed_kv = 0;
  std::shared_ptr<const domain::kv_result> lost; // of that operation
  // Parallel to the prepare's items; only the participant's own kind is filled.
  std::vector<domain::ack_result> acks;
  std::vector<push_outcome> pushes;
  std::vector<domain::kv_result> kv;
  std::vector<domain::timer_result> timers;
  domain::extend_reply extended;
  bool moved = false; // `move_group` moved a cursor
  std::vector<domain::effect> effects;
  commit_notice on_commit = commit_notice::none;
  /// The vote depends on effects that are decided but not yet applied. A reply
  /// that writes nothing must wait until they are.
  bool on_planned = false;
  /// From a lease participant: the id of its live lease, or nil.
  domain::uuid live_lease = {};
  /// Where the decision has put `effects` in the entry.
  uint32_t first_effect = 0, effect_count = 0;
};

} // namespace queen::actors
