#include "raft/leader_state.hpp"

namespace queen::raft {

namespace {

size_t differing(const std::set<node_id>& a, const std::set<node_id>& b) {
  auto missing = [](auto& from, auto& in) {
    return std::count_if(from.begin(), from.end(),
                         [&](auto id) { return in.count(id) == 0; });
  };
  return static_cast<size_t>(missing(a, b) + missing(b, a));
}

// Each MiB of the largest pending entry allows one more tick.
bool is_disk_stalled(const replica& node) {
  const auto& log = node.log;
  const auto since = node.now - node.settings.election_ticks;
  if (!log.has_write_since(since))
    return false;
  uint64_t allowance = 0;
  for (auto index = log.durable_index() + 1; index <= log.last_index(); ++index)
    if (log.entries().has(index))
      allowance = std::max<uint64_t>(
        allowance, payload_bytes(log.entries().at(index)) >> 20);
  return allowance <= since && log.has_write_since(since - allowance);
}

} // namespace

leader_state::leader_state(replica& node)
  : node_(node), replicator_(node), uncommitted_since_(node.now),
    heartbeat_at_(node.now + node.settings.heartbeat_ticks) {
  node_.leader = node_.settings.self;
  // Section 6.4: the commit of this entry tells the leader what is committed.
  // Section 3.6.2 forbids counting the replicas of older entries.
  node_.log.append(
    {node_.state.term, replicator_.term_start(), entry_kind::noop, nullptr});
}

uint64_t leader_state::quorum_heard_at() const {
  return replicator_.majority_has(
    node_.now, [](auto& follower) { return follower.heard; });
}

tenure leader_state::tick() {
  const auto now = node_.now;
  const auto timeout = node_.settings.election_ticks;
  // Section 6.2: a leader without a quorum steps down, so that its clients try
  // another node.
  if (quorum_heard_at() + timeout <= now || is_stuck_in_term())
    return tenure::ends;
  // Section 3.10: a transfer that times out is abandoned.
  if (transfer_to_ != 0 && now >= transfer_until_) {
    if (is_demoted())
      return tenure::ends;
    transfer_to_ = 0;
  }
  // An entry applies only once it is durable here, so a stalled disk delays
  // every client. A node with a working disk should lead.
  if (transfer_to_ == 0 && is_disk_stalled(node_))
    if (auto to = replicator_.successor();
        to != 0 && replicator_.match(to) > node_.log.durable_index())
      (void)transfer(to);
  if (now >= heartbeat_at_) {
    heartbeat_at_ = now + node_.settings.heartbeat_ticks;
    transfer_sent_ = false; // it may have been lost
    replicator_.send_heartbeats();
  }
  replicator_.tick();
  return tenure::continues;
}

// Time in which a follower's link is busy does not count as being stuck: the
// next leader would only have to send the same entries again. Only that time is
// excused, or an occasional late response would keep a stuck leader forever.
void leader_state::on_keep_alive(node_id from) {
  const auto before = replicator_.followers();
  if (!replicator_.on_keep_alive(from))
    return;
  const auto busy_ticks = before.at(from).silent_ticks.value_or(node_.now);
  uncommitted_since_ = std::min(node_.now, uncommitted_since_ + busy_ticks);
}

// Recovering members elected this node as their source. One that has restarted
// since has forgotten that, and its responses do not count, so the leader may
// be unable to commit. A new election informs it again.
bool leader_state::is_stuck_in_term() {
  if (is_established() || replicator_.is_sending_snapshot())
    uncommitted_since_ = node_.now;
  return node_.now >=
         uncommitted_since_ + uint64_t{5} * node_.settings.election_ticks;
}

result<index_t>
leader_state::propose(std::shared_ptr<const std::string> payload) {
  if (transfer_to_ != 0)
    return error{errc::no_leader, "this node hands leadership over"};
  node_.log.append({node_.state.term, node_.log.last_index() + 1,
                    entry_kind::command, std::move(payload)});
  return node_.log.last_index();
}

// Section 4.1. Old and new majorities overlap only when they differ by one
// voter, and only while a leader knows that no other change is under way:
// neither one of its own that is not committed, nor one of an earlier leader,
// which its own first entry rules out.
result<index_t> leader_state::propose_members(members next) {
  if (!is_established() || transfer_to_ != 0)
    return error{errc::no_leader, "this node does not lead the group"};
  if (node_.log.changes_members())
    return error{errc::change_in_progress,
                 "the last change of the members is not committed yet"};
  auto voters = voters_of(next);
  auto text = encode(next);
  auto readable = decode_members(text);
  if (voters.empty() || next.count(0) == 1 || !readable || *readable != next)
    return error{errc::bad_request, "a group needs a voter, and each member an "
                                    "id above 0 and addresses of some length"};
  if (differing(voters, node_.log.config().voters()) > 1)
    return error{errc::bad_request,
                 "one voter can be added or removed at a time"};
  node_.log.append({node_.state.term, node_.log.last_index() + 1,
                    entry_kind::members,
                    std::make_shared<const std::string>(std::move(text))});
  replicator_.replicate(); // so that a removed member learns of its removal
  replicator_.update_members();
  return node_.log.last_index();
}

tenure leader_state::send_pending() {
  begin_reads();
  finish_reads(); // a sole voter gets no response that would finish them
  replicator_.replicate();
  return finish_transfer();
}

tenure leader_state::on_response(node_id from,
                                 const append_response& response) {
  // A leader is not stuck while a follower advances towards its first entry.
  if (response.accepted && response.term == node_.state.term &&
      response.index < replicator_.term_start() &&
      node_.log.config().is_voter(from) &&
      response.index > replicator_.match(from))
    uncommitted_since_ = node_.now;
  if (!replicator_.on_response(from, response))
    return tenure::continues;
  if (response.accepted && advance_commit() == tenure::ends)
    return tenure::ends;
  finish_reads();
  return tenure::continues;
}

// Section 3.6.2: an entry of the leader's own term is committed once a quorum
// has it, and everything before it with it.
tenure leader_state::advance_commit() {
  auto agreed = replicator_.majority_has(
    node_.log.durable_index(), [](auto& follower) { return follower.match(); });
  if (agreed <= node_.log.commit_index() || agreed < replicator_.term_start())
    return tenure::continues;
  node_.log.commit(agreed);
  node_.update_origin();
  // Section 4.2.2: a leader that is no voter any more leads until that is
  // committed. Then it hands over as in section 3.10: under load no follower
  // has the whole log yet, and the group would wait for an election timeout.
  if (is_demoted() && transfer_to_ == 0 && !transfer(0))
    return tenure::ends;
  return tenure::continues;
}

// Section 6.4.1: a follower that responded to a request grants no vote for an
// election timeout after the request was sent. The margin is one tick, because
// the nodes' ticks are not aligned, plus 10% for clock drift.
bool leader_state::has_lease() const {
  auto margin = 1 + std::max(node_.settings.election_ticks / 10, 1u);
  return !lease_over_ && replicator_.majority_has(node_.now,
                                                  [](auto& follower) {
                                                    return follower.honors_lease
                                                             ? follower.asked
                                                             : 0;
                                                  }) +
                             node_.settings.election_ticks >
                           node_.now + margin;
}

// The commit index is current once an entry of the leader's own term is
// committed. Leadership is confirmed once a quorum has responded to a message
// sent after the read arrived. All waiting reads share one round.
void leader_state::begin_reads() {
  if (reads_.empty() || reads_.back().round != 0 || !is_established())
    return;
  if (has_lease()) {
    for (auto& waiting : reads_)
      node_.out.reads.push_back({waiting.request, node_.log.commit_index()});
    reads_.clear();
    return;
  }
  ++node_.read_round;
  for (auto i = reads_.rbegin(); i != reads_.rend() && i->round == 0; ++i) {
    i->round = node_.read_round;
    i->after = node_.log.commit_index();
  }
  replicator_.send_heartbeats();
}

void leader_state::finish_reads() {
  if (reads_.empty())
    return;
  auto confirmed = replicator_.majority_has(
    node_.read_round, [](auto& follower) { return follower.round; });
  while (!reads_.empty() && reads_.front().round != 0 &&
         reads_.front().round <= confirmed) {
    node_.out.reads.push_back({reads_.front().request, reads_.front().after});
    reads_.pop_front();
  }
}

void leader_state::fail_reads() {
  for (auto& waiting : reads_)
    node_.out.reads.push_back({waiting.request, std::nullopt});
  reads_.clear();
}

result<void> leader_state::transfer(node_id to) {
  if (to == 0)
    to = replicator_.successor();
  if (to == node_.settings.self || !node_.log.config().is_voter(to))
    return error{errc::not_found, "no other voter has this id"};
  transfer_to_ = to;
  transfer_sent_ = false;
  transfer_until_ = node_.now + node_.settings.election_ticks;
  return {};
}

// Section 3.10: the target must hold the whole log, or it could not win.
tenure leader_state::finish_transfer() {
  if (transfer_to_ == 0 || transfer_sent_ ||
      replicator_.match(transfer_to_) != node_.log.last_index())
    return tenure::continues;
  transfer_sent_ = true;
  // From here on others vote although they hear this leader (section 6.4.1),
  // and a message that is late may have them do so long after.
  lease_over_ = true;
  node_.send_now(transfer_to_, timeout_now{node_.state.term});
  if (is_demoted())
    return tenure::ends;
  return tenure::continues;
}

bool leader_state::is_demoted() const {
  return !node_.log.changes_members() &&
         !node_.log.config().is_voter(node_.settings.self);
}

} // namespace queen::raft
