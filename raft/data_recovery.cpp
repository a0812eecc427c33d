#include "raft/data_recovery.hpp"

#include "raft/quorum.hpp"

namespace queen::raft {

namespace {

// While a source's log is `alone`, no majority may form without it. So only
// the voters with the lowest ids recover before its first commit, and only as
// many as it needs for that.
bool completes_first_majority(node_id self, node_id source,
                              const std::set<node_id>& voters) {
  const auto lower = std::count_if(voters.begin(), voters.end(), [&](auto id) {
    return id < self && id != source;
  });
  return static_cast<size_t>(lower) + 1 < majority(voters.size());
}

} // namespace

data_recovery::data_recovery(replica& node, const restored& from)
  : node_(node) {
  if (is_sole_voter()) {
    founder_ = node_.log.last_index() == 0;
    node_.origin = log_origin::alone;
    return;
  }
  if (from.nothing)
    node_.state.vote = forgotten_vote;
  node_.recovering = node_.state.vote == forgotten_vote;
  if (node_.recovering && node_.log.last_index() == 0)
    node_.origin = log_origin::rejoining;
  if (!node_.recovering && node_.origin == log_origin::rejoining)
    node_.origin = log_origin::shared;
  if (node_.origin == log_origin::rejoining && from.set_aside) {
    set_aside_ = from.set_aside;
    // A leader of an earlier term may lack entries of that log.
    node_.state.term = std::max(node_.state.term, set_aside_->term);
    // Entries of that term would otherwise reach the disk before the term does.
    node_.state_changed = true;
  }
  mute_until_ = node_.now + node_.settings.election_ticks * 3 / 2;
  // A forgotten vote can still elect a candidate until it expires.
  awaits_vote_expiry_ = can_miss_election(node_.log.config().voters().size());
  if (awaits_vote_expiry_)
    mute_until_ += node_.settings.election_ticks;
  restored_term_ = node_.state.term;
  founder_ = !node_.recovering && node_.log.last_index() == 0;
  // The only voter has nobody to wait for.
  if (node_.recovering &&
      node_.log.config().voters() == std::set<node_id>{node_.settings.self})
    recovered(node_.settings.self);
}

// A node that cannot become the source sends a pre-vote request for term 1,
// which no node that has seen a term grants.
vote_request data_recovery::log_report() const {
  vote_request report;
  report.last_index = node_.log.last_index();
  report.last_term = node_.log.last_term();
  report.pre_vote = true;
  report.transfer = node_.log.last_index() != 0 && node_.may_lead();
  report.term = report.transfer ? node_.state.term + 1 : 1;
  // A node that once had data never reports an empty log: its peers, of any
  // version, would found a new group.
  if (set_aside_ && node_.log.last_index() == 0)
    report.last_index = 1;
  return report;
}

void data_recovery::tick() {
  // The silence counts from the last response, and responses wait for a sync.
  if (node_.leader == 0 && node_.now < mute_until_ &&
      (node_.log.durable_index() < node_.log.last_index() ||
       !node_.has_durable_state()))
    mute_until_ =
      std::max(mute_until_, node_.now + node_.settings.election_ticks * 3 / 2);
  if (node_.hears_leader() || node_.now < report_recovering_at_)
    return;
  report_recovering_at_ = node_.now + node_.settings.heartbeat_ticks;
  for (auto id : awaited_voters())
    if (id != node_.settings.self)
      node_.send_now(id, log_report());
}

// The data that this node lost may have added voters, which then hold entries
// that the voters it knows of lack.
std::set<node_id> data_recovery::awaited_voters() const {
  auto out = node_.log.config().voters();
  for (const auto id : {newest_voter(voter_logs_), newest_member(voter_logs_)})
    if (id != 0) {
      const auto& listed = voter_logs_.at(id).data.voters;
      out.insert(listed.begin(), listed.end());
    }
  return out;
}

std::set<node_id> data_recovery::unheard() const {
  std::set<node_id> out;
  if (node_.recovering && !node_.hears_leader())
    for (auto id : awaited_voters())
      if (id != node_.settings.self && voter_logs_.count(id) == 0)
        out.insert(id);
  return out;
}

void data_recovery::on_leader_heard(node_id leader) {
  voter_logs_.clear();
  blocked_.reset();
  source_ = leader == source_ ? leader : 0;
}

// Unlike `hears_leader`, this also holds while the node compares its log with
// the source's. A late report would otherwise start a new search, and the
// source could not commit in the term that it has just won.
bool data_recovery::follows_source() const {
  return source_ != 0 && node_.leader == source_ &&
         node_.now < node_.no_votes_until;
}

bool data_recovery::record_voter_log(node_id from, const vote_request& request,
                                     const data_status& data) {
  if (!node_.recovering || node_.installing || node_.hears_leader() ||
      follows_source() || !node_.may_lead())
    return false;
  // The lost tail may have made the sender a voter.
  if (node_.log.last_index() == 0 && !awaited_voters().contains(from))
    return false;
  using part = voter_log::part;
  voter_logs_[from] = {request.last_index == 0                 ? part::nothing
                       : request.pre_vote && request.term == 1 ? part::some
                                                               : part::all,
                       request.pre_vote ? request.term - 1 : request.term,
                       {request.last_term, request.last_index},
                       data};
  if (!unheard().empty()) {
    source_ = 0;
    blocked_.reset();
    return false;
  }
  find_source();
  if (founder_ || source_ != 0)
    node_.no_votes_until = node_.now; // no leader counts on this node
  if (!founder_ && source_ != node_.settings.self)
    return false;
  // It may have voted in any term that has been reached, unless it is new.
  bool is_new = founder_ && restored_term_ == 0;
  if (!is_new)
    for (auto& [id, log] : voter_logs_)
      node_.state.term =
        std::max({node_.state.term, log.term, abstains_through_});
  recovered(is_new ? 0 : node_.settings.self);
  source_ = 0;
  return true;
}

void data_recovery::find_source() {
  using part = voter_log::part;
  auto logs = voter_logs_;
  logs[node_.settings.self] = {node_.log.last_index() != 0 ? part::all
                               : set_aside_                ? part::some
                                                           : part::nothing,
                               restored_term_,
                               {node_.log.last_term(), node_.log.last_index()},
                               data()};
  const auto choice = choose_source(logs, node_.log.config().voters());
  founder_ = choice.all_empty;
  source_ = choice.source;
  blocked_ = choice.block;
  others_term_ = 0;
  if (source_ == 0)
    return;
  // This node may have campaigned unheard, one term after the voters that let
  // it (election::on_request). The limit is set once, or the source could
  // never pass it.
  if (abstains_through_ == 0)
    for (const auto& [id, log] : logs)
      abstains_through_ = std::max(abstains_through_, log.term + 1);
  const auto& source = logs.at(source_);
  const bool waits =
    source.data.origin == log_origin::alone &&
    !completes_first_majority(node_.settings.self, source_, source.data.voters);
  source_last_ = waits ? 0 : source.last.index;
  others_term_ = restored_term_;
  for (auto& [id, log] : logs)
    if (id != source_ && log.holds == part::all)
      others_term_ = std::max(others_term_, log.term);
  if (others_term_ > node_.state.term)
    node_.enter_term(others_term_); // so that the source learns of the term
}

void data_recovery::recovered(node_id vote) {
  node_.recovering = false;
  set_aside_.reset();
  blocked_.reset();
  if (node_.origin == log_origin::rejoining)
    node_.origin = founder_ ? log_origin::unknown : log_origin::shared;
  node_.state.vote = vote;
  // Persisted even before the first entry: a founder that stops now must not be
  // mistaken for a wiped node when it restarts.
  node_.state.term = std::max<term_t>(node_.state.term, 1);
  node_.state_changed = true;
}

// The log may list more voters than the settings with which this node started.
// Its votes have expired by now, but the leader must show again that it has a
// majority without this node.
void data_recovery::await_vote_expiry() {
  if (awaits_vote_expiry_ ||
      !can_miss_election(node_.log.config().voters().size()))
    return;
  awaits_vote_expiry_ = true;
  mute_until_ =
    std::max(mute_until_, node_.now) + node_.settings.election_ticks * 3 / 2;
}

// How much of its log this node may acknowledge: only what is committed without
// it. A leader that has committed an entry of its own term knows everything
// that was committed earlier (section 3.6.2), and so does a source for the log
// that it had when it was chosen. A leader that still sends after an election
// timeout without this node's responses has a majority without it, so no node
// can lead a later term with a vote that this node has forgotten.
index_t data_recovery::acknowledgeable_index(const append_request& request,
                                             index_t matching) {
  if (missing_.term != request.term)
    missing_ = {request.term, 0};
  auto upto =
    node_.leader == source_ && source_last_ != 0 ? source_last_
    : request.commit != 0 && node_.log.term_at(request.commit) == request.term
      ? request.commit
      : 0;
  if (missing_.upto == 0 && matching >= upto)
    missing_.upto = upto;
  await_vote_expiry();
  // A node sends keep-alives to the leader that it knows.
  if (ignores_leader(node_.leader))
    node_.leader = 0;
  // The end of recovery must not become durable before the log does.
  if (missing_.upto != 0 && node_.log.durable_index() >= missing_.upto &&
      node_.leader != 0)
    recovered(node_.leader);
  return node_.recovering ? std::min(matching, request.commit) : matching;
}

} // namespace queen::raft
