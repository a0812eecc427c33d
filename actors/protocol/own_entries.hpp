// Entries that an actor proposes by itself, without a transaction.

#pragma once

#include "actors/protocol/group_context.hpp"

namespace queen::actors {

/// An actor numbers its own entries upwards from here. The sequencer's numbers
/// start at 1, so the two never meet.
inline constexpr sequence_number own_sequence_base = sequence_number{1} << 62;

/// Has `listener` notified under `sequence` when an entry or a barrier applies.
std::shared_ptr<in_flight> notifying(applied_listener listener,
                                     sequence_number sequence);

/// The message for the Raft actor. The entry is stamped with the current time.
propose own_entry(const group_context& context,
                  std::vector<domain::effect> effects,
                  std::shared_ptr<const in_flight> waiting,
                  format_level level = first_level);

} // namespace queen::actors
