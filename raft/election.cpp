#include "raft/election.hpp"

#include "raft/quorum.hpp"

namespace queen::raft {

// Section 3.4: each timeout is randomized, so that votes rarely split.
uint32_t election::random_timeout() {
  random_ = random_ * 6364136223846793005u + 1442695040888963407u;
  auto below = std::max(node_.settings.election_ticks / 2, 1u);
  return static_cast<uint32_t>((random_ >> 33) % below);
}

void election::await_leader() {
  campaign_at_ = node_.now + node_.settings.election_ticks + random_timeout();
}

// Without a leader, the next attempt waits only long enough for responses.
void election::schedule_campaign(uint64_t heartbeats) {
  campaign_at_ =
    node_.now + heartbeats * node_.settings.heartbeat_ticks + random_timeout();
}

bool election::has_timed_out(uint32_t elapsed_ticks) const {
  // After a pause, the leader's messages may be next in the mailbox.
  const bool expired_in_pause = elapsed_ticks > 1 && node_.leader != 0 &&
                                node_.now - elapsed_ticks < campaign_at_;
  return node_.now >= campaign_at_ && !expired_in_pause;
}

void election::end_candidacy() {
  is_candidate_ = false;
  pre_votes_.clear();
  votes_.clear();
  requested_at_.clear();
}

bool election::is_majority(const std::set<node_id>& nodes) const {
  auto& voters = node_.log.config().voters();
  auto count = std::count_if(nodes.begin(), nodes.end(),
                             [&](auto id) { return voters.count(id) == 1; });
  return static_cast<size_t>(count) >= majority(voters.size());
}

election::outcome election::campaign(kind type) {
  await_leader();
  node_.leader = 0;
  if (!node_.may_lead() || node_.installing || node_.recovering)
    return outcome::open;
  is_candidate_ = true;
  schedule_campaign();
  bool alone = is_majority({node_.settings.self});
  vote_request request;
  request.pre_vote = type == kind::pre_vote && !alone;
  request.transfer = type == kind::transfer;
  request.term = node_.state.term + 1;
  request.last_index = node_.log.last_index();
  request.last_term = node_.log.last_term();
  pre_votes_ = {node_.settings.self};
  if (!request.pre_vote) {
    node_.state = {request.term, node_.settings.self};
    node_.state_changed = true;
    pre_votes_.clear();
    votes_ = {node_.settings.self};
    request_ = request;
    if (alone)
      return outcome::won;
  }
  for (auto id : node_.log.config().voters())
    if (id != node_.settings.self)
      request.pre_vote ? node_.send_now(id, request) : request_vote(id);
  return outcome::open;
}

void election::request_vote(node_id voter) {
  requested_at_[voter] = node_.now;
  node_.send_when_durable(voter, request_);
}

// A voter that loses its disk can recover from a leader of an earlier term, and
// then vote again in this one. It first waits until its vote has expired.
// Recovery without a leader needs this node's report, which names the term.
void election::renew_expired_votes() {
  if (!can_miss_election(node_.log.config().voters().size()))
    return;
  for (const auto& [voter, requested_at] : requested_at_)
    // Only a voter that has responded is asked again, so each vote belongs to
    // the latest request.
    if (node_.now - requested_at >= node_.settings.election_ticks &&
        votes_.erase(voter) == 1) {
      request_vote(voter);
      // The next term would make the repeated vote void.
      pre_votes_.clear();
      schedule_campaign(2);
    }
}

// Section 3.6.1: a vote goes only to a log that holds all that may be
// committed.
bool election::up_to_date(const vote_request& request) const {
  return request.last_term > node_.log.last_term() ||
         (request.last_term == node_.log.last_term() &&
          request.last_index >= node_.log.last_index());
}

void election::on_request(node_id from, const vote_request& request,
                          bool vote_is_unused) {
  if (request.pre_vote) {
    // A vote that is being written decides first, or the next election would
    // make it void.
    if (!node_.has_durable_state())
      return;
    bool grants = request.term > node_.state.term && up_to_date(request);
    // Storing the candidate's current term keeps every vote within one term of
    // a majority, which limits the votes that a lost disk can have held.
    if (grants && request.term - 1 > node_.state.term) {
      node_.enter_term(request.term - 1);
      end_candidacy();
      return node_.send_when_durable(from,
                                     vote_response{request.term, true, true});
    }
    return node_.send_now(
      from,
      vote_response{grants ? request.term : node_.state.term, grants, true});
  }
  bool free =
    node_.state.vote == 0 || node_.state.vote == from || vote_is_unused;
  bool granted =
    request.term == node_.state.term && free && up_to_date(request);
  if (granted) {
    // A forgotten vote stays forgotten, so that a restart still recovers.
    if (node_.state.vote == 0) {
      node_.state.vote = from;
      node_.state_changed = true;
    }
    is_candidate_ = false; // its own pre-vote is over
    await_leader();
  }
  node_.send_when_durable(from,
                          vote_response{node_.state.term, granted, false});
}

election::outcome election::on_response(node_id from,
                                        const vote_response& response) {
  if (!is_candidate_ || !response.granted)
    return outcome::open;
  if (response.pre_vote && response.term == node_.state.term + 1 &&
      !pre_votes_.empty()) {
    pre_votes_.insert(from);
    if (is_majority(pre_votes_))
      return campaign(kind::vote);
  } else if (!response.pre_vote && response.term == node_.state.term &&
             !votes_.empty()) {
    // A vote that comes late, during the next pre-vote, is as good. Without an
    // election of its own in this term since the start, the node may have led
    // it before, and must not again.
    votes_.insert(from);
    renew_expired_votes();
    if (is_majority(votes_))
      return outcome::won;
  }
  return outcome::open;
}

} // namespace queen::raft
