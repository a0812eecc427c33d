// Builds the transaction that replays one dead letter: it pushes a copy and
// removes the dead letter.

#pragma once

#include "actors/dead_letter/dead_letter_search.hpp"

namespace queen::actors::queries {

/// Independent of the target, so that a dead letter is replayed only once.
inline constexpr uint64_t replay_fingerprint = 1;

struct replay_target {
  domain::uuid tenant;
  std::string queue, partition;
  bool own_group_only = false;
};

/// A dead letter from before format level 3 has no offset. Its message is then
/// looked for among the last ones that were pushed before the failure.
std::optional<domain::offset_t>
offset_of_message(const persistence::store& store,
                  const found_dead_letter& letter);

/// Errors: bad_request, when the copy would be only for the dead letter's
/// group, and that group would not receive it. The target's partition is not
/// used.
result<void> check_receiver(const persistence::store& store,
                            const found_dead_letter& letter,
                            const replay_target& target);

/// `request_id` becomes the copy's message id. Errors: those of
/// `check_receiver`; bad_request, when conflation depends on a push time that
/// was not recorded; internal or damaged, when the letter cannot be read.
result<domain::transaction> replay_transaction(const persistence::store& store,
                                               found_dead_letter letter,
                                               const replay_target& target,
                                               const domain::uuid& request_id);

/// If the transaction replays a cancelled job within its queue, a copy that
/// reaches only the dead letter's group; otherwise null. No cancellation of the
/// job may be in flight.
std::shared_ptr<const domain::transaction>
without_cancelled_groups(const persistence::store& store,
                         const domain::transaction& replay,
                         const domain::queue_record& source);

/// Whether `reply` is the stored reply of a concurrent replay, in which case
/// the request with this id moved nothing.
inline bool replayed_concurrently(const domain::transaction_reply& reply,
                                  const domain::uuid& request_id) {
  return !reply.first_request_id.nil() && reply.first_request_id != request_id;
}

/// Whether another request has removed a dead letter of the transaction first.
inline bool removed_concurrently(const domain::reply& reply) {
  const auto* failure = std::get_if<error>(&reply);
  return failure && failure->code == errc::not_found;
}

/// The target's partition, or the one that an unordered queue makes of it.
std::string partition_of_copy(const persistence::store& store,
                              const found_dead_letter& letter,
                              const replay_target& target);

error replay_failure(const domain::transaction_reply& aborted);

} // namespace queen::actors::queries
