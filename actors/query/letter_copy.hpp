// The call that replays one dead letter: it pushes a copy and removes the
// letter. A function of the store alone.

#pragma once

#include "actors/query/letter_search.hpp"

namespace queen::actors::queries {

struct replay_target {
  domain::uuid tenant;
  std::string queue, partition;
  bool own_group_only = false;
  /// The format level lets the copy record its origin.
  bool records_origin = true;
};

/// `request_id` becomes the copy's message id. Errors: cluster_version, when
/// the copy cannot record its origin and its group's filter would drop it;
/// internal or damaged, when the letter cannot be read.
result<domain::transaction> replay_call(const persistence::store& store,
                                        found_letter letter,
                                        const replay_target& target,
                                        const domain::uuid& request_id);

/// Whether `reply` is the stored answer of a concurrent replay of the letter,
/// so that the call with this id moved nothing.
inline bool moved_by_another(const domain::transaction_reply& reply,
                             const domain::uuid& request_id) {
  return !reply.first_request.nil() && reply.first_request != request_id;
}

} // namespace queen::actors::queries
