// Who leads: timeouts, pre-votes, votes.

#include "raft/core.hpp"

#include "raft/quorum.hpp"

#include <algorithm>

namespace queen::raft {

// Section 3.4: timeouts are drawn anew each time, so that votes rarely split.
uint32_t core::random_timeout() {
  random_ = random_ * 6364136223846793005u + 1442695040888963407u;
  auto below = std::max(options_.election_ticks / 2, 1u);
  return static_cast<uint32_t>((random_ >> 33) % below);
}

void core::await_leader() {
  campaign_at_ = now_ + options_.election_ticks + random_timeout();
}

// Nobody is heard, so the next try need not wait for a whole timeout: only long
// enough for answers, and not as long as the others.
void core::schedule_campaign() {
  campaign_at_ = now_ + options_.heartbeat_ticks + random_timeout();
}

void core::heard_leader(node_id from) {
  role_ = role::follower;
  leader_ = from;
  pre_votes_.clear();
  votes_.clear();
  voter_logs_.clear();
  blocked_.reset();
  source_ = from == source_ ? from : 0;
  silent_until_ = now_ + options_.election_ticks;
  await_leader();
}

// Whatever term it is in by now: the leader that it heard counts on it (section
// 6.4.1).
bool core::withholds_votes() const {
  return role_ == role::leader || now_ < silent_until_;
}

bool core::has_quorum() const {
  // A leader that lost its quorum steps down, and then its followers hear it no
  // longer.
  // One whose data is another group's may win, but commits nothing.
  return role_ == role::leader
           ? leads()
           : leader_ != 0 && comparing_ == 0 && now_ < silent_until_;
}

// Section 4.2.2: a voter that was removed must still be able to win until that
// is committed. The others may lack the entry, and then nobody else can.
bool core::may_lead() const {
  return membership_.is_voter(options_.self) ||
         (membership_.since() > commit_ &&
          membership_.was_voter(options_.self));
}

bool core::is_majority(const std::set<node_id>& of) const {
  auto& voters = membership_.voters();
  auto count = std::count_if(of.begin(), of.end(),
                             [&](auto id) { return voters.count(id) == 1; });
  return static_cast<size_t>(count) >= majority(voters.size());
}

void core::campaign(election kind) {
  await_leader();
  leader_ = 0;
  if (!may_lead() || installing_ || recovering_)
    return;
  role_ = role::candidate;
  schedule_campaign();
  bool alone = is_majority({options_.self});
  vote_request ask;
  ask.pre_vote = kind == election::pre_vote && !alone;
  ask.transfer = kind == election::transfer;
  ask.term = state_.term + 1;
  ask.last_index = log_.last();
  ask.last_term = log_.last_term();
  pre_votes_ = {options_.self};
  if (!ask.pre_vote) {
    state_ = {ask.term, options_.self};
    state_changed_ = true;
    pre_votes_.clear();
    votes_ = {options_.self};
    if (alone)
      return become_leader();
  }
  for (auto id : membership_.voters())
    if (id != options_.self)
      ask.pre_vote ? send_now(id, ask) : send(id, ask);
}

// Section 3.6.1: a vote goes only to a log that holds all that may be
// committed.
bool core::up_to_date(const vote_request& m) const {
  return m.last_term > log_.last_term() ||
         (m.last_term == log_.last_term() && m.last_index >= log_.last());
}

void core::on(node_id from, const vote_request& m) {
  if (m.pre_vote) {
    // A vote that is being written decides first, or the next election would
    // make it void.
    if (!has_durable_state())
      return;
    bool would = m.term > state_.term && up_to_date(m);
    return send_now(from,
                    vote_response{would ? m.term : state_.term, would, true});
  }
  // A node that recovers goes on not to know, after a restart too.
  bool free = state_.vote == 0 || state_.vote == from ||
              (recovering_ && m.term > others_term_);
  bool granted = m.term == state_.term && free && up_to_date(m);
  if (granted) {
    if (state_.vote == 0) {
      state_.vote = from;
      state_changed_ = true;
    }
    role_ = role::follower; // its own pre-vote is over
    await_leader();
  }
  send(from, vote_response{state_.term, granted, false});
}

void core::on(node_id from, const vote_response& m) {
  if (role_ != role::candidate || !m.granted)
    return;
  if (m.pre_vote && m.term == state_.term + 1) {
    pre_votes_.insert(from);
    if (is_majority(pre_votes_))
      campaign(election::vote);
  } else if (!m.pre_vote && m.term == state_.term && !votes_.empty()) {
    // A vote that comes late, during the next pre-vote, is as good. Without an
    // election of its own in this term since the start, the node may have led
    // it before, and must not again.
    votes_.insert(from);
    if (is_majority(votes_))
      become_leader();
  }
}

void core::become_follower(term_t term) {
  if (term > state_.term) {
    state_ = {term, recovering_ ? forgotten_vote : 0};
    state_changed_ = true;
  }
  if (role_ == role::leader)
    stop_leading();
  role_ = role::follower;
  leader_ = 0;
  pre_votes_.clear();
  votes_.clear();
}

void core::become_leader() {
  role_ = role::leader;
  leader_ = options_.self;
  pre_votes_.clear();
  votes_.clear();
  lease_over_ = false;
  uncommitted_since_ = now_;
  heartbeat_at_ = now_ + options_.heartbeat_ticks;
  // Section 6.4: an entry of its own term, at whose commit the leader knows
  // what is committed; section 3.6.2 forbids counting older ones.
  term_start_ = log_.last() + 1;
  lead_members();
  add({state_.term, term_start_, entry_kind::noop, nullptr});
}

void core::stop_leading() {
  for (auto& r : reads_)
    out_.reads.push_back({r.request, std::nullopt});
  reads_.clear();
  followers_.clear();
  transfer_to_ = 0;
  await_leader();
}

// Section 3.10: as if the election timeout had passed, without a pre-vote,
// since the leader itself wants to be replaced.
void core::on(node_id from, const timeout_now& m) {
  if (m.term == state_.term && role_ == role::follower && leader_ == from)
    campaign(election::transfer);
}

} // namespace queen::raft
