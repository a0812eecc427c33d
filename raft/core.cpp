#include "raft/core.hpp"

#include "config/ensure.hpp"
#include "config/overloaded.hpp"

namespace queen::raft {

namespace {

error not_the_leader() {
  return {errc::no_leader, "this node does not lead the group"};
}

} // namespace

core::core(options settings, restored from)
  : node_(settings, from), recovery_(node_, from) {
  if (recovery_.is_sole_voter())
    change_role(election_.campaign(election::kind::vote));
}

role core::role() const {
  if (leading_)
    return role::leader;
  return election_.is_candidate() ? role::candidate : role::follower;
}

void core::change_role(election::outcome outcome) {
  if (outcome != election::outcome::won)
    return;
  ENSURE(!leading_ && !node_.recovering);
  election_.end_candidacy();
  leading_.emplace(node_);
}

void core::change_role(tenure leadership) {
  if (leadership == tenure::ends)
    become_follower(term());
}

void core::become_follower(term_t term) {
  node_.enter_term(term);
  election_.end_candidacy();
  if (!leading_)
    return;
  leading_->fail_reads();
  leading_.reset();
  election_.await_leader();
}

void core::tick(uint32_t count) {
  node_.now += count;
  if (leading_)
    return change_role(leading_->tick());
  const bool timed_out = election_.has_timed_out(count);
  // Requests must not go to a silent leader, even if this node cannot campaign.
  if (timed_out)
    node_.leader = 0;
  if (node_.recovering)
    recovery_.tick();
  else if (timed_out && may_campaign_ && node_.has_durable_state())
    // Section 9.6: a pre-vote starts no term, so a node that was partitioned
    // disturbs no leader when it returns.
    change_role(election_.campaign(election::kind::pre_vote));
}

// A sender that this log does not list may be a member by a newer log, so its
// messages count like any other (section 4.1).
void core::step(const message& received,
                const std::optional<data_status>& sender) {
  const auto from = received.from;
  if (received.to != node_.settings.self || from == received.to || from == 0)
    return;
  // Section 3.3: a later term ends any role. A pre-vote names a term that has
  // not begun.
  const auto observe = [this](term_t seen) {
    if (seen > term())
      become_follower(seen);
  };
  const overloaded handlers{
    [&](const vote_request& request) {
      if (!admit(from, request, sender))
        return;
      if (!request.pre_vote)
        observe(request.term);
      election_.on_request(from, request,
                           recovery_.vote_is_unused(request.term));
    },
    [&](const vote_response& response) {
      if (!response.pre_vote || !response.granted)
        observe(response.term);
      change_role(election_.on_response(from, response));
    },
    [&](const append_request& request) {
      if (!admit(from, request))
        return;
      observe(request.term);
      receiver_.on_request(from, request);
    },
    [&](const append_response& response) {
      observe(response.term);
      if (leading_)
        change_role(leading_->on_response(from, response));
    },
    [&](const keep_alive& signal) {
      // Only appends introduce a leader, because they are checked against the
      // log.
      if (signal.term != term())
        return;
      if (leading_)
        leading_->on_keep_alive(from);
      else
        receiver_.on_keep_alive(from);
    },
    [&](const timeout_now& request) {
      observe(request.term);
      // Section 3.10: no pre-vote, since the leader wants to be replaced.
      if (request.term == term() && role() == role::follower &&
          leader() == from && may_campaign_)
        change_role(election_.campaign(election::kind::transfer));
    }};
  std::visit(handlers, received.body);
}

bool core::admit(node_id from, const append_request& request) {
  const auto found = node_.history.examine(from, request, term(), node_.now);
  if (found.report) {
    node_.out.divergence = found.report;
    // Only the first report of a leader is without a majority.
    if (!found.report->majority && node_.leader == from)
      node_.leader = 0;
  }
  return !found.is_foreign;
}

bool core::admit(node_id from, const vote_request& request,
                 const std::optional<data_status>& sender) {
  // The delay lets the other nodes receive this node's log report.
  if (sender && recovery_.record_voter_log(from, request, *sender))
    election_.schedule_campaign(2);
  const bool is_log_report = request.pre_vote && request.transfer;
  // A node without a log may take a learner for a voter, and wait for it.
  const bool lacks_log =
    request.pre_vote && request.last_term == 0 && log().last_index() != 0;
  // A node whose log does not list it as a voter sends no pre-votes, so without
  // this reply the sender would wait forever.
  if ((is_log_report || lacks_log) && !node_.may_lead() && !has_quorum())
    node_.send_now(from, recovery_.log_report());
  if (is_log_report || recovery_.ignores_candidate(from) ||
      node_.history.is_foreign(from))
    return false;
  // The refusal moves a candidate of any version past those terms.
  if (const auto skipped = recovery_.abstains_through();
      request.pre_vote && request.term <= skipped) {
    node_.send_now(from, vote_response{std::max(skipped, term()), false, true});
    return false;
  }
  // Section 4.2.3: a node that hears a leader helps to replace it only at that
  // leader's request. The leader's lease depends on this (section 6.4.1).
  return request.transfer || (!leading_ && node_.now >= node_.no_votes_until);
}

result<index_t> core::propose(std::shared_ptr<const std::string> payload) {
  return leading_ ? leading_->propose(std::move(payload)) : not_the_leader();
}

result<index_t> core::propose_members(queen::raft::members next) {
  return leading_ ? leading_->propose_members(std::move(next))
                  : not_the_leader();
}

result<void> core::read(uint64_t request) {
  if (!leading_)
    return not_the_leader();
  leading_->read(request);
  return {};
}

result<void> core::transfer(node_id to) {
  return leading_ ? leading_->transfer(to) : not_the_leader();
}

void core::set_may_campaign(bool allowed) {
  may_campaign_ = allowed;
  if (!allowed)
    election_.end_candidacy();
}

void core::set_member_limits(node_id member, member_limits limits) {
  node_.announced[member] = limits;
  if (leading_)
    leading_->replication().set_limits(member, limits);
}

output core::take_output() {
  if (leading_) {
    change_role(leading_->send_pending());
    compact(log().applied());
  }
  return node_.take_output();
}

void core::persisted(term_t term, index_t index) {
  if (node_.log.on_persisted(term, index) && leading_)
    change_role(leading_->advance_commit());
}

// A candidate's requests leave now, so its timeout starts now. Otherwise slow
// disks would keep candidates in step, and votes would split forever.
void core::persisted_state() {
  ENSURE(node_.pending_states > 0);
  if (--node_.pending_states == 0 && election_.is_candidate())
    election_.schedule_campaign();
}

void core::compact(index_t index) {
  node_.log.on_applied(index);
  if (leading_)
    leading_->replication().compact_log();
  else
    receiver_.compact_log();
}

void core::entries_read(const log_read& request,
                        std::optional<stored_entries> stored) {
  if (leading_)
    leading_->replication().entries_read(request, std::move(stored));
}

index_t core::needed_after() const {
  return leading_ ? leading_->replication().needed_after() : progress::nothing;
}

void core::snapshot_sent(node_id to, index_t index) {
  if (leading_)
    leading_->replication().snapshot_sent(to, index);
}

// Figure 5.3: a snapshot replaces only a log that lacks its last entry, so
// acknowledged entries stay.
bool core::install(index_t index, term_t term) {
  if (leading_ || node_.installing || index <= log().commit_index() ||
      log().term_at(index) == term)
    return false;
  election_.end_candidacy(); // a candidate that lacks so much cannot win
  node_.installing = true;
  return true;
}

void core::installed(index_t index, term_t term, queen::raft::members members) {
  ENSURE(!leading_);
  node_.installing = false;
  if (term > node_.state.term)
    become_follower(term);
  node_.log.reset(index, term, std::move(members));
  node_.history.on_snapshot_installed();
}

std::map<node_id, follower_status> core::followers() const {
  if (!leading_)
    return {};
  return leading_->replication().followers();
}

// A follower counts from its leader's last message, because a leader without a
// majority steps down.
uint64_t core::quorum_silent_ticks() const {
  const auto heard_at =
    leading_ ? leading_->quorum_heard_at()
             : node_.no_votes_until - node_.settings.election_ticks;
  return node_.now - std::min(node_.now, heard_at);
}

} // namespace queen::raft
