#include "raft/replica.hpp"

#include "config/ensure.hpp"

#include <utility>

namespace queen::raft {

replica::replica(const options& given, restored& from)
  : settings(given), state(from.state), origin(from.origin), log(from) {
  ENSURE(settings.self != 0 && settings.election_ticks > 0);
  ENSURE(log.last_index() == from.snapshot_index ||
         log.last_term() <= state.term);
  // A node that stopped while it installed a snapshot may not have stored the
  // snapshot's term. If it was recovering, it still is in that term.
  if (log.last_term() > state.term) {
    const bool was_recovering = state.vote == forgotten_vote;
    enter_term(log.last_term());
    if (was_recovering)
      state.vote = forgotten_vote;
  }
}

// Section 4.2.2: a voter that was removed must still be able to win until that
// is committed. The others may lack the entry, and then nobody else can.
bool replica::may_lead() const {
  return log.config().is_voter(settings.self) ||
         (log.changes_members() && log.config().was_voter(settings.self));
}

void replica::enter_term(term_t term) {
  if (term > state.term) {
    state = {term, recovering ? forgotten_vote : 0};
    state_changed = true;
  }
  leader = 0;
}

// Once several voters have committed an entry together, some of them can
// commit the next one without this node.
void replica::update_origin() {
  if (recovering || log.config().voters().size() < 2)
    return;
  // A leader may commit without a follower, which therefore does not wait.
  const bool follows_another =
    origin == log_origin::alone && leader != settings.self;
  if (origin != log_origin::shared && leader != 0 &&
      (follows_another || (log.commit_index() != 0 &&
                           log.term_at(log.commit_index()) == state.term))) {
    origin = log_origin::shared;
    state_changed = true;
  }
}

output replica::take_output() {
  update_origin();
  if (std::exchange(state_changed, false)) {
    out.state = state;
    out.origin = origin;
    ++pending_states;
  }
  log.fill(out, now);
  return std::exchange(out, {});
}

} // namespace queen::raft
