// A node that found nothing on its disk may be new. Or it has lost its disk, or
// the tail of its log, and with it entries that it acknowledged and votes that
// it cast; majorities that counted on it no longer hold (Alagappan et al.,
// "Protocol-Aware Recovery for Consensus-Based Storage"). So it neither leads
// nor votes, and acknowledges no entry, until one of these is true:
//
// - All other voters have reported empty logs, and its own is empty. Then there
//   was nothing to lose, and the group starts.
// - It has everything committed by a leader that has a majority without it.
// - It has reports from all other voters, and its own log is the newest.
//
// If all other voters have reported and another log is the newest, it votes
// only for that node, the source. A torn write was never acknowledged, so this
// also restarts a group in which every node lost power in the middle of a
// write. The newest log counts only if it must have all that was committed
// (recovery_source.hpp). Otherwise the group waits for an operator.
//
// Without a leader, healthy voters report their logs by their pre-votes, and
// recovering ones by `log_report`.

#include "raft/core.hpp"

#include "raft/quorum.hpp"

#include <algorithm>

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

// A node that cannot become the source sends a pre-vote request for term 1,
// which no node that has seen a term grants.
vote_request core::log_report() const {
  vote_request report;
  report.last_index = log_.last();
  report.last_term = log_.last_term();
  report.pre_vote = true;
  report.transfer = log_.last() != 0 && may_lead();
  report.term = report.transfer ? state_.term + 1 : 1;
  // A node that once had data never reports an empty log: its peers, of any
  // version, would found a new group.
  if (set_aside_ && log_.last() == 0)
    report.last_index = 1;
  return report;
}

void core::report_recovering() {
  if (has_quorum() || now_ < report_recovering_at_)
    return;
  report_recovering_at_ = now_ + options_.heartbeat_ticks;
  for (auto id : awaited_voters())
    if (id != options_.self)
      send_now(id, log_report());
}

// The data that this node lost may have added voters, which then hold entries
// that the voters it knows of lack.
std::set<node_id> core::awaited_voters() const {
  auto out = membership_.voters();
  if (const auto newest = newest_voter(voter_logs_); newest != 0) {
    const auto& listed = voter_logs_.at(newest).data.voters;
    out.insert(listed.begin(), listed.end());
  }
  return out;
}

// A voter whose log does not yet list it as one sends no pre-votes, so without
// this reply the sender would wait forever.
void core::on_log_report(node_id from) {
  if (!may_lead() && !has_quorum())
    send_now(from, log_report());
}

std::set<node_id> core::unheard() const {
  std::set<node_id> out;
  if (recovering_ && !has_quorum())
    for (auto id : awaited_voters())
      if (id != options_.self && voter_logs_.count(id) == 0)
        out.insert(id);
  return out;
}

void core::record_voter_log(node_id from, const vote_request& request,
                            const data_status& data) {
  if (!recovering_ || installing_ || has_quorum() || !may_lead())
    return;
  // The lost tail may have made the sender a voter.
  if (log_.last() == 0 && !awaited_voters().contains(from))
    return;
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
    return;
  }
  find_source();
  if (founder_ || source_ != 0)
    silent_until_ = now_; // no leader counts on this node
  if (!founder_ && source_ != options_.self)
    return;
  // It may have voted in any term that has been reached, unless it is new.
  bool is_new = founder_ && restored_term_ == 0;
  if (!is_new)
    for (auto& [id, log] : voter_logs_)
      state_.term = std::max(state_.term, log.term);
  recovered(is_new ? 0 : options_.self);
  source_ = 0;
  // The delay lets the other nodes receive this node's log report.
  campaign_at_ =
    now_ + uint64_t{2} * options_.heartbeat_ticks + random_timeout();
}

void core::find_source() {
  using part = voter_log::part;
  auto logs = voter_logs_;
  logs[options_.self] = {log_.last() != 0 ? part::all
                         : set_aside_     ? part::some
                                          : part::nothing,
                         restored_term_,
                         {log_.last_term(), log_.last()},
                         data()};
  const auto choice = choose_source(logs, membership_.voters());
  founder_ = choice.all_empty;
  source_ = choice.source;
  blocked_ = choice.block;
  others_term_ = 0;
  if (source_ == 0)
    return;
  const auto& source = logs.at(source_);
  const bool waits =
    source.data.origin == log_origin::alone &&
    !completes_first_majority(options_.self, source_, source.data.voters);
  source_last_ = waits ? 0 : source.last.index;
  others_term_ = restored_term_;
  for (auto& [id, log] : logs)
    if (id != source_ && log.holds == part::all)
      others_term_ = std::max(others_term_, log.term);
  if (others_term_ > state_.term)
    become_follower(others_term_); // so that the source learns of the term
}

// Recovering members elected this node as their source. One that has restarted
// since has forgotten that, and its responses do not count, so the leader may
// be unable to commit. A new election informs it again.
bool core::is_stuck_in_term() {
  auto copying = [](auto& f) { return f.second.lacking(); };
  if (leads() || std::any_of(followers_.begin(), followers_.end(), copying))
    uncommitted_since_ = now_;
  return now_ >= uncommitted_since_ + uint64_t{5} * options_.election_ticks;
}

void core::recovered(node_id vote) {
  recovering_ = false;
  set_aside_.reset();
  blocked_.reset();
  if (origin_ == log_origin::rejoining)
    origin_ = founder_ ? log_origin::unknown : log_origin::shared;
  state_.vote = vote;
  // Persisted even before the first entry: a founder that stops now must not be
  // mistaken for a wiped node when it restarts.
  state_.term = std::max<term_t>(state_.term, 1);
  state_changed_ = true;
}

// Once several voters have committed an entry together, some of them can
// commit the next one without this node.
void core::note_commit() {
  if (recovering_ || membership_.voters().size() < 2)
    return;
  // A leader may commit without a follower, which therefore does not wait.
  const bool follows_another =
    origin_ == log_origin::alone && leader_ != options_.self;
  if (origin_ != log_origin::shared && leader_ != 0 &&
      (follows_another ||
       (commit_ != 0 && log_.term_at(commit_) == state_.term))) {
    origin_ = log_origin::shared;
    state_changed_ = true;
  }
}

// How much of its log this node may acknowledge: only what is committed without
// it. A leader that has committed an entry of its own term knows everything
// that was committed earlier (section 3.6.2), and so does a source for the log
// that it had when it was chosen. A leader that still sends after an election
// timeout without this node's responses has a majority without it, so no node
// can lead a later term with a vote that this node has forgotten.
index_t core::acknowledgeable_index(const append_request& request,
                                    index_t matching) {
  if (missing_.term != request.term)
    missing_ = {request.term, 0};
  auto upto =
    leader_ == source_ && source_last_ != 0 ? source_last_
    : request.commit != 0 && log_.term_at(request.commit) == request.term
      ? request.commit
      : 0;
  if (missing_.upto == 0 && matching >= upto)
    missing_.upto = upto;
  // The end of recovery must not become durable before the log does.
  if (missing_.upto != 0 && durable() >= missing_.upto)
    recovered(leader_);
  return recovering_ ? std::min(matching, request.commit) : matching;
}

} // namespace queen::raft
