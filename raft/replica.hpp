// The state that a node has in every role. The core owns it, and its parts
// share it.

#pragma once

#include "raft/history_check.hpp"

namespace queen::raft {

struct replica {
  /// Moves the entries and members out of `from`.
  replica(const options& given, restored& from);
  replica(const replica&) = delete;
  replica& operator=(const replica&) = delete;

  void send_when_durable(node_id to, decltype(message::body) body) {
    out.messages.push_back({settings.self, to, std::move(body)});
  }
  void send_now(node_id to, decltype(message::body) body) {
    out.appends.push_back({settings.self, to, std::move(body)});
  }
  bool has_durable_state() const {
    return !state_changed && pending_states == 0;
  }
  bool may_lead() const;
  /// For a follower: its leader is alive, and belongs to the same Raft group.
  bool hears_leader() const {
    return leader != 0 && !history.is_comparing() && now < no_votes_until;
  }
  /// Forgets the leader, and moves to `term` if that is later.
  void enter_term(term_t term);
  /// Call when the commit index or the leader may have changed.
  void update_origin();
  output take_output();

  const options settings;
  hard_state state;
  log_origin origin;
  bool state_changed = false; // since the last output
  size_t pending_states = 0;  // in outputs that are not durable yet
  replicated_log log;
  history_check history{log, settings.election_ticks};
  node_id leader = 0;
  bool installing = false; // a snapshot
  bool recovering = false; // see data_recovery
  /// In ticks. The count starts at one election timeout, so that 0 is long ago.
  uint64_t now = settings.election_ticks;
  /// Section 4.2.3. A node may have heard a leader just before it restarted.
  uint64_t no_votes_until = now + settings.election_ticks;
  /// Never restarts with a term, because a response of the current term may
  /// echo the round of an earlier term's request.
  uint64_t read_round = 0;
  std::map<node_id, member_limits> announced;
  output out;
};

} // namespace queen::raft
