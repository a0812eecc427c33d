// What only a leader does: sending its log and committing.

#include "raft/core.hpp"

#include "raft/quorum.hpp"

#include <algorithm>

namespace queen::raft {

uint64_t core::majority_has(uint64_t own,
                            uint64_t (*of)(const progress&)) const {
  auto& voters = membership_.voters();
  if (voters.size() == 1 && membership_.is_voter(options_.self))
    return own; // the hot path of a group of one allocates nothing
  std::vector<uint64_t> values;
  for (auto id : voters)
    values.push_back(id == options_.self ? own : of(followers_.at(id)));
  return reached_by_majority(std::move(values));
}

void core::heartbeat() {
  heartbeat_at_ = now_ + options_.heartbeat_ticks;
  transfer_sent_ = false; // it may have been lost
  for (auto& [id, f] : followers_)
    send_append(id, f);
}

void core::send_append(node_id to, progress& f) {
  // A follower that seems to lack what is gone from memory may still have it.
  if (f.next() < log_.first())
    f.skip_to(log_.first());
  append_request m;
  m.term = state_.term;
  // The term's first commit ends the recovery of all followers, so the change
  // of the log's origin must be durable before they learn of it.
  m.commit = has_durable_state() ? commit_ : std::min(commit_, term_start_ - 1);
  m.round = round_;
  m.sent = now_;
  m.done_with = log_.first() - 1;
  m.before_index = f.next() - 1;
  m.before_term = log_.term_at(m.before_index);
  size_t bytes = 0;
  auto at = f.next();
  // A full window still gets its heartbeat, without entries.
  if (f.may_send(options_.appends_in_flight_max))
    for (; at <= log_.last() && m.entries.size() < options_.append_entries_max;
         ++at) {
      auto& e = log_.at(at);
      bytes += payload_bytes(e);
      if (bytes > options_.append_bytes_max && !m.entries.empty())
        break;
      m.entries.push_back(e);
    }
  f.sent(at - 1);
  // Of a term that nobody else voted for, nobody may hear before it is durable:
  // the next start would use it again. And a log that is `alone` must stay the
  // newest after a crash.
  auto& way = membership_.voters().size() == 1 || origin_ == log_origin::alone
                ? out_.messages
                : out_.appends;
  way.push_back({options_.self, to, std::move(m)});
}

// Section 10.2.2: sent on before the answer comes, up to the window; a loss
// shows as a refusal of what follows it.
void core::replicate() {
  for (auto& [id, f] : followers_)
    while (f.next() <= log_.last() &&
           f.may_send(options_.appends_in_flight_max))
      send_append(id, f);
}

void core::on(node_id from, const append_response& m) {
  auto i = followers_.find(from);
  if (role_ != role::leader || m.term != state_.term || i == followers_.end() ||
      (m.accepted && m.index > log_.last()))
    return;
  auto& f = i->second;
  // Section 6.4: a refusal too says that this term still has its followers.
  f.heard = now_;
  f.answered = true;
  f.round = std::max(f.round, m.round);
  f.asked = std::max(f.asked, std::min(m.sent, now_));
  // Whoever refuses what it had, when it was asked after it had said so, has
  // lost its disk. Its log is looked for anew, and counts from there.
  if (!m.accepted && m.index != 0 && f.match() != 0 &&
      m.before_index <= f.match() && m.sent > f.accepted_at) {
    f.forgot(m.index);
    f.wants_after = log_.first() - 1;
  }
  if (m.accepted) {
    f.accepted(m.index);
    f.accepted_at = now_;
    advance_commit();
  } else if (f.refused(m.before_index, m.index) &&
             m.before_index < log_.first()) {
    // Section 5.1: what it needs is gone. The snapshot that it gets will hold
    // what is applied here; what comes after that is kept for it.
    f.lacks();
    f.wants_after = applied_;
    within_bound_at_ = now_;
    out_.needs_snapshot.push_back(from);
  }
  finish_reads();
  // What there is to send now goes with the next output.
}

void core::snapshot_sent(node_id to, index_t index) {
  auto i = followers_.find(to);
  if (i == followers_.end() || !i->second.lacking())
    return;
  auto& f = i->second;
  if (index != 0 && index <= log_.last()) {
    f.probe(index + 1);
    f.wants_after = index;
  } else {
    f.probe(log_.first());
    f.sent(0); // not before the next heartbeat
  }
}

// Section 3.6.2: an entry of the leader's own term is committed once a quorum
// has it, and everything before it with it.
void core::advance_commit() {
  if (role_ != role::leader)
    return;
  auto agreed = majority_has(durable(), [](auto& f) { return f.match(); });
  if (agreed <= commit_ || agreed < term_start_)
    return;
  commit_ = agreed;
  note_commit();
  // Section 4.2.2: a leader that is no voter any more leads until that is
  // committed. Then it hands over as in section 3.10: under load no follower
  // has the whole log yet, and the group would wait for an election timeout.
  if (is_demoted() && transfer_to_ == 0 && !transfer())
    become_follower(state_.term);
}

} // namespace queen::raft
