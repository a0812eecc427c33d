#include "raft/core.hpp"

#include "config/ensure.hpp"
#include "raft/retention.hpp"

#include <algorithm>

namespace queen::raft {

core::core(options given, restored from)
  : options_(given), state_(from.state), origin_(from.origin),
    log_(from.snapshot_index, from.snapshot_term, {}),
    membership_(std::max(from.snapshot_index, from.applied),
                std::move(from.members)),
    commit_(std::max(from.snapshot_index, from.applied)), delivered_(commit_),
    applied_(commit_), random_(options_.seed), now_(options_.election_ticks),
    // It may have heard a leader just before it stopped, section 4.2.3.
    silent_until_(now_ + options_.election_ticks) {
  ENSURE(options_.self != 0 && options_.election_ticks > 0);
  for (auto& e : from.entries)
    add(std::move(e));
  ENSURE(commit_ <= log_.last());
  ENSURE(log_.last() == from.snapshot_index || log_.last_term() <= state_.term);
  // A node that stopped while it installed a snapshot may not have stored the
  // snapshot's term. If it was recovering, it still is in that term.
  if (log_.last_term() > state_.term) {
    const bool was_recovering = state_.vote == forgotten_vote;
    become_follower(log_.last_term());
    if (was_recovering)
      state_.vote = forgotten_vote;
  }
  unsent_ = log_.last() + 1;
  await_leader();
  // Nobody else could have led, so nobody's leadership is in doubt.
  bool alone = membership_.lasting() &&
               membership_.voters() == std::set<node_id>{options_.self};
  if (alone) {
    founder_ = log_.last() == 0;
    origin_ = log_origin::alone;
    campaign(election::vote);
    return;
  }
  if (from.nothing)
    state_.vote = forgotten_vote;
  recovering_ = state_.vote == forgotten_vote;
  if (recovering_ && log_.last() == 0)
    origin_ = log_origin::rejoining;
  if (!recovering_ && origin_ == log_origin::rejoining)
    origin_ = log_origin::shared;
  if (origin_ == log_origin::rejoining && from.set_aside) {
    set_aside_ = from.set_aside;
    // A leader of an earlier term may lack entries of that log.
    state_.term = std::max(state_.term, set_aside_->term);
    // Entries of that term would otherwise reach the disk before the term does.
    state_changed_ = true;
  }
  mute_until_ = now_ + options_.election_ticks * 3 / 2;
  restored_term_ = state_.term;
  founder_ = !recovering_ && log_.last() == 0;
  // The only voter has nobody to wait for.
  if (recovering_ && membership_.voters() == std::set<node_id>{options_.self})
    recovered(options_.self);
}

void core::tick(uint32_t count) {
  now_ += count;
  if (role_ == role::leader) {
    // Section 6.2: a leader that a quorum has not answered for an election
    // timeout steps down, so that its clients look elsewhere.
    auto heard = majority_has(now_, [](auto& f) { return f.heard; });
    if (heard + options_.election_ticks <= now_ || is_stuck_in_term())
      return become_follower(state_.term);
    // Section 3.10: a target that does not take over within an election
    // timeout is given up, and proposals are taken again.
    if (transfer_to_ != 0 && now_ >= transfer_until_) {
      if (is_demoted())
        return become_follower(state_.term);
      transfer_to_ = 0;
    }
    // What is committed is applied here once it is durable here, so a disk that
    // stands still holds everybody up. Somebody with a better one should lead.
    if (transfer_to_ == 0 && !writes_.empty() &&
        writes_.front().begun + options_.election_ticks <= now_)
      if (auto to = successor(); to != 0 && match(to) > durable())
        (void)transfer(to);
    if (now_ >= heartbeat_at_)
      heartbeat();
  } else if (recovering_) {
    report_recovering();
  } else if (now_ >= campaign_at_ && has_durable_state()) {
    // After a pause, what the leader said meanwhile may come right after this.
    if (count > 1 && leader_ != 0 && now_ - count < campaign_at_)
      return;
    // Section 9.6: ask first, without a new term, so that a node that was cut
    // off disturbs nobody when it comes back.
    campaign(election::pre_vote);
  }
}

void core::step(const message& m, const std::optional<data_status>& sender) {
  if (m.to != options_.self || m.from == options_.self || m.from == 0)
    return;
  auto term = std::visit([](auto& what) { return what.term; }, m.body);
  auto ask = std::get_if<vote_request>(&m.body);
  auto reply = std::get_if<vote_response>(&m.body);
  if (auto log = std::get_if<append_request>(&m.body);
      log && !same_history(m.from, *log))
    return;
  if (ask) {
    if (sender)
      record_voter_log(m.from, *ask, *sender);
    if (ask->pre_vote && ask->transfer)
      return on_log_report(m.from);
    // A node without a log may take a learner for a voter, and wait for it.
    if (ask->pre_vote && ask->last_term == 0 && log_.last() != 0)
      on_log_report(m.from);
    // A source that is elected by nodes that may not acknowledge its entries
    // cannot commit.
    const bool supports_sender = m.from == source_ && source_last_ != 0;
    if ((recovering_ && !supports_sender) || m.from == foreign_leader_.id)
      return;
  }
  // Section 4.2.3: whoever hears a leader does not help to replace it, unless
  // the leader itself wants that.
  if (ask && !ask->transfer && withholds_votes())
    return;
  // Section 3.3: a higher term ends whatever role this node has. A pre-vote
  // names a term that nobody has yet.
  bool pre_vote =
    (ask && ask->pre_vote) || (reply && reply->pre_vote && reply->granted);
  if (term > state_.term && !pre_vote)
    become_follower(term);
  // Who is not a member by this node's log may be one by a newer log, so its
  // requests count as anybody's (section 4.1).
  std::visit([&](auto& what) { on(m.from, what); }, m.body);
}

void core::send(node_id to, decltype(message::body) what) {
  out_.messages.push_back({options_.self, to, std::move(what)});
}

void core::send_now(node_id to, decltype(message::body) what) {
  out_.appends.push_back({options_.self, to, std::move(what)});
}

result<index_t> core::propose(std::shared_ptr<const std::string> payload) {
  if (role_ != role::leader)
    return error{errc::no_leader, "this node does not lead the group"};
  if (transfer_to_ != 0)
    return error{errc::no_leader, "this node hands leadership over"};
  add({state_.term, log_.last() + 1, entry_kind::command, std::move(payload)});
  return log_.last();
}

void core::add(entry e) {
  // Section 4.1: members count as soon as they are in the log. What the state
  // machine holds is older than what the snapshot said of them.
  if (e.kind == entry_kind::members && e.index > applied_) {
    auto all = named(e);
    ENSURE(all); // looked at before it was taken
    membership_.add(e.index, std::move(*all));
    members_changed_ = true;
  }
  log_.append(std::move(e));
}

void core::persisted(term_t term, index_t index) {
  auto done = std::find_if(writes_.begin(), writes_.end(), [&](auto& w) {
    return w.last == index && w.term == term;
  });
  if (done == writes_.end())
    return; // of a log that a snapshot has replaced
  writes_.erase(writes_.begin(), done + 1);
  advance_commit();
}

// From here on a candidate waits for votes. If its next try did not count from
// here, slow disks would keep candidates in step, and votes would split for
// ever.
void core::persisted_state() {
  ENSURE(states_written_ > 0);
  if (--states_written_ == 0 && role_ == role::candidate)
    schedule_campaign();
}

// What no write that is on its way may still change. An entry that was replaced
// and came back is durable with its second write, not with its first.
index_t core::durable() const {
  auto next = unsent_;
  for (auto& w : writes_)
    next = std::min(next, w.first);
  return next - 1;
}

void core::compact(index_t index) {
  applied_ = std::max(applied_, std::min(index, delivered_));
  compact_log();
}

// Entries that the state machine holds are of use only to members that lack
// them. A follower keeps what its leader keeps, since it may lead next.
void core::compact_log() {
  membership_.settle(applied_);
  auto wanted = applied_; // by nobody, up to here
  if (role_ != role::leader)
    wanted = std::min(wanted, done_with_);
  wanted = std::min(wanted, retention{followers_, now_}.in_memory(
                              log_.first(), options_.election_ticks));
  // A member may come with the data of another group: core_history.cpp compares
  // the last entry that it has.
  if (!followers_.empty() && wanted > 0)
    --wanted;
  log_.compact(wanted);
  while (log_.footprint() > options_.retain_bytes_max &&
         log_.first() <= applied_)
    log_.compact(log_.first());
}

index_t core::needed_after() const {
  return retention{followers_, now_}.on_disk(options_.retain_ticks);
}

output core::take_output() {
  if (role_ == role::leader) {
    begin_reads();
    replicate();
    finish_transfer();
    compact_log();
  }
  note_commit();
  if (std::exchange(state_changed_, false)) {
    out_.state = state_;
    out_.origin = origin_;
    ++states_written_;
  }
  if (std::exchange(members_changed_, false))
    out_.members = members();
  if (unsent_ <= log_.last())
    writes_.push_back({unsent_, log_.last(), log_.last_term(), now_});
  for (; unsent_ <= log_.last(); ++unsent_)
    out_.entries.push_back(log_.at(unsent_));
  // A state machine that got ahead of its own log would, after a crash, stand
  // before entries that do not follow it.
  auto upto = std::min(commit_, durable());
  while (delivered_ < upto)
    out_.committed.push_back(log_.at(++delivered_));
  return std::exchange(out_, {});
}

} // namespace queen::raft
