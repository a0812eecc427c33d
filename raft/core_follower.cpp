// What a follower does with its leader's log, and with a snapshot.

#include "raft/core.hpp"

#include "config/ensure.hpp"

#include <algorithm>

namespace queen::raft {

void core::on(node_id from, const append_request& m) {
  append_response reply{state_.term, false, 0, m.before_index, m.round, m.sent};
  if (recovering_ && now_ < mute_until_ && from != source_)
    return; // core_recovery.cpp
  if (m.term < state_.term)
    return send(from, reply); // section 3.3: so that it steps down
  if (role_ == role::leader)
    return; // section 3.2: a term has one leader, so this is no raft message
  heard_leader(from);
  leader_commit_ = std::max(leader_commit_, m.commit);
  if (m.done_with > done_with_) {
    done_with_ = m.done_with;
    compact_log();
  }
  if (installing_ || !follows(m))
    return;
  if (auto at = index_to_compare(m); at != 0) {
    reply.index = at;
    return send(from, reply);
  }
  const bool has_backlog =
    log_.footprint() > options_.retain_bytes_max + options_.catch_up_bytes_max;
  reply.accepted = take_entries(m);
  // Section 3.5: what does not follow what is here is refused. The answer
  // skips what cannot match, so that the leader finds the place in few steps.
  if (reply.accepted) {
    reply.index = m.before_index + m.entries.size();
    commit_ = std::max(commit_, std::min(m.commit, reply.index));
    if (recovering_)
      reply.index = acknowledgeable_index(m, reply.index);
    // Entries stay in memory until they are applied, so a node that catches up
    // lets the leader's window advance no faster than it applies them.
    if (has_backlog && reply.index < m.commit)
      reply.index = std::min(reply.index, applied_);
  } else if (m.before_index > log_.last()) {
    reply.index = log_.last() + 1;
  } else {
    reply.index = m.before_index;
    auto conflicting = log_.term_at(m.before_index);
    while (reply.index > std::max(commit_ + 1, log_.first()) &&
           log_.term_at(reply.index - 1) == conflicting)
      --reply.index;
  }
  send(from, reply);
  // A slow disk holds that answer back. That somebody is here is true at once,
  // and all that sections 6.2 and 6.4 ask.
  if (durable() < log_.last() && responded_at_ < now_) {
    responded_at_ = now_;
    reply.accepted = false;
    reply.index = reply.before_index = 0;
    send_now(from, reply);
  }
}

// Whether a message's entries could be a leader's at all. What comes from
// outside must not break what the log holds true.
bool core::follows(const append_request& m) const {
  auto index = m.before_index;
  auto term = std::max<term_t>(m.before_term, 1);
  for (auto& e : m.entries) {
    if (e.index != ++index || e.term < term || e.term > m.term)
      return false;
    if (e.kind == entry_kind::members && !named(e))
      return false;
    // Nothing that is committed ever conflicts.
    if (e.index <= commit_ && log_.has(e.index) &&
        log_.term_at(e.index) != e.term)
      return false;
    if (e.index == log_.first() && e.term < log_.term_at(e.index - 1))
      return false;
    term = e.term;
  }
  return true;
}

// Section 3.5, the consistency check. False: the logs do not meet there.
bool core::take_entries(const append_request& m) {
  auto known = log_.first() - 1; // all up to there is committed, so it matches
  if (m.before_index > log_.last() ||
      (m.before_index > known && log_.term_at(m.before_index) != m.before_term))
    return false;
  for (auto& e : m.entries) {
    if (e.index <= known || log_.term_at(e.index) == e.term)
      continue;
    if (log_.has(e.index)) {
      // A conflict deletes it and all that follow.
      log_.truncate(e.index - 1);
      members_changed_ |= membership_.truncate(e.index - 1);
      unsent_ = std::min(unsent_, e.index);
    }
    add(e);
  }
  return true;
}

// Figure 5.3: a snapshot replaces a log that does not reach to its end, or has
// something else there. What this node has said that it holds stays.
bool core::install(index_t index, term_t term) {
  if (role_ == role::leader || installing_ || index <= commit_ ||
      log_.term_at(index) == term)
    return false;
  role_ = role::follower; // a candidate that lacks so much cannot win
  pre_votes_.clear();
  votes_.clear();
  installing_ = true;
  return true;
}

void core::installed(index_t index, term_t term, queen::raft::members members) {
  ENSURE(role_ != role::leader && index > commit_);
  installing_ = false;
  if (term > state_.term)
    become_follower(term);
  log_ = entry_log(index, term, {});
  if (members.empty())
    members = membership_.first();
  membership_ = membership(index, std::move(members));
  members_changed_ = true;
  commit_ = delivered_ = applied_ = index;
  unsent_ = index + 1;
  writes_.clear();
  comparing_ = 0;
}

} // namespace queen::raft
