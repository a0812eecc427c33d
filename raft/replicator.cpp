#include "raft/replicator.hpp"

#include "config/ensure.hpp"
#include "raft/quorum.hpp"
#include "raft/retention.hpp"

namespace queen::raft {

uint64_t replicator::majority_has(uint64_t own,
                                  uint64_t (*value_of)(const progress&)) const {
  auto& voters = node_.log.config().voters();
  if (voters.size() == 1 && node_.log.config().is_voter(node_.settings.self))
    return own; // the hot path of a group of one allocates nothing
  std::vector<uint64_t> values;
  for (auto id : voters)
    values.push_back(id == node_.settings.self ? own
                                               : value_of(followers_.at(id)));
  return reached_by_majority(std::move(values));
}

node_id replicator::successor() const {
  node_id best = 0;
  for (auto& [id, follower] : followers_)
    if (node_.log.config().is_voter(id) &&
        node_.now < follower.heard + node_.settings.election_ticks &&
        (best == 0 || follower.match() > match(best)))
      best = id;
  return best;
}

bool replicator::is_sending_snapshot() const {
  return std::any_of(followers_.begin(), followers_.end(),
                     [](auto& follower) { return follower.second.lacking(); });
}

std::map<node_id, follower_status> replicator::followers() const {
  std::map<node_id, follower_status> out;
  for (auto& [id, follower] : followers_)
    out[id] = {follower.match(),
               follower.answered &&
                 node_.now < follower.heard + node_.settings.election_ticks,
               follower.lacking(),
               follower.answered ? std::optional{node_.now - follower.heard}
                                 : std::nullopt};
  return out;
}

index_t replicator::needed_after() const {
  return retention{followers_, node_.now}.on_disk(node_.settings.retain_ticks);
}

void replicator::update_members() {
  std::erase_if(followers_, [&](auto& follower) {
    return node_.log.config().now().count(follower.first) == 0;
  });
  for (auto& [id, member] : node_.log.config().now())
    if (id != node_.settings.self) {
      auto [follower, fresh] =
        followers_.try_emplace(id, node_.log.last_index() + 1, node_.now);
      if (fresh) // its log is unknown, so it may need every entry
        follower->second.wants_after = node_.log.first_index() - 1;
      set_limits(id, node_.announced[id]);
    }
}

void replicator::set_limits(node_id id, const member_limits& limits) {
  if (const auto found = followers_.find(id); found != followers_.end()) {
    found->second.space.set_storable(limits.storable_bytes);
    found->second.honors_lease = limits.honors_lease;
  }
}

void replicator::tick() {
  const bool period_ends = node_.now >= space_period_ends_;
  if (period_ends)
    space_period_ends_ = node_.now + node_.settings.space_report_ticks;
  for (auto& [id, follower] : followers_) {
    if (period_ends)
      follower.space.begin_period();
    // A heartbeat or its response may be waiting behind a large message.
    if (node_.now > follower.heard + node_.settings.heartbeat_ticks &&
        node_.has_durable_state())
      node_.send_now(id, keep_alive{node_.state.term});
  }
}

bool replicator::on_keep_alive(node_id from) {
  const auto found = followers_.find(from);
  if (found == followers_.end())
    return false;
  found->second.heard = node_.now;
  return true;
}

// Entries that do not fit are still sent if there is no majority without them.
// Otherwise not even a deletion could commit.
bool replicator::withholds(progress& follower, bool fits) {
  follower.waits_for_space = !fits;
  if (fits)
    return false;
  const auto heard_at = majority_has(node_.now, [](auto& other) {
    return other.waits_for_space || other.lacking() ? 0 : other.heard;
  });
  return node_.now < heard_at + node_.settings.election_ticks;
}

// A part of a backlog would only take the space that a snapshot needs. A long
// one would exhaust the disk before the follower could help to form a majority.
bool replicator::withholds_backlog(progress& follower, uint64_t bytes) {
  const bool fits = follower.space.can_store(bytes);
  return withholds(follower, fits) ||
         (!fits && bytes > node_.settings.catch_up_bytes_max);
}

void replicator::send_heartbeats() {
  for (auto& [id, follower] : followers_)
    send_heartbeat(id, follower);
}

void replicator::send_heartbeat(node_id to, progress& follower) {
  const auto before_term = follower.disk.term_at(follower.next() - 1);
  const bool awaits_read =
    !follower.disk.has_failed() &&
    follower.may_send(node_.settings.appends_in_flight_max);
  if (follower.next() >= node_.log.first_index() || follower.lacking() ||
      !(before_term || awaits_read))
    return send_append(to, follower);
  // The follower keeps its position before the entries in memory. If the term
  // there is not known yet, it rejects this heartbeat, but hears its leader.
  append_request append;
  append.done_with =
    follower.disk.released().value_or(node_.log.first_index() - 1);
  append.before_index =
    (before_term ? follower.next() : node_.log.first_index()) - 1;
  append.before_term =
    before_term.value_or(node_.log.term_at(append.before_index));
  post_append(to, std::move(append));
}

void replicator::send_append(node_id to, progress& follower) {
  // A follower that seems to lack compacted entries may still have them.
  if (follower.next() < node_.log.first_index())
    follower.skip_to(node_.log.first_index());
  append_request append;
  append.done_with = node_.log.first_index() - 1;
  append.before_index = follower.next() - 1;
  append.before_term = node_.log.term_at(append.before_index);
  size_t bytes = 0;
  auto at = follower.next();
  // A full window still gets its heartbeat, without entries.
  if (follower.may_send(node_.settings.appends_in_flight_max))
    for (; at <= node_.log.last_index() &&
           append.entries.size() < node_.settings.append_entries_max;
         ++at) {
      auto& e = node_.log.entries().at(at);
      if (bytes + payload_bytes(e) > node_.settings.append_bytes_max &&
          !append.entries.empty())
        break;
      if (withholds(follower,
                    follower.space.can_send(bytes + payload_bytes(e))))
        break;
      bytes += payload_bytes(e);
      append.entries.push_back(e);
    }
  follower.sent(at - 1, bytes);
  follower.disk.sent(follower.next() - 1,
                     node_.log.term_at(follower.next() - 1), std::nullopt);
  post_append(to, std::move(append));
}

void replicator::post_append(node_id to, append_request append) {
  append.term = node_.state.term;
  // The term's first commit ends the recovery of all followers, so the change
  // of the log's origin must be durable before they learn of it.
  append.commit = node_.has_durable_state()
                    ? node_.log.commit_index()
                    : std::min(node_.log.commit_index(), term_start_ - 1);
  append.round = node_.read_round;
  append.sent = node_.now;
  // A term that no other node voted in must be durable before it is sent, or
  // the next start would use it again. And a log that is `alone` must stay the
  // newest after a crash.
  auto& outbox =
    node_.log.config().voters().size() == 1 || node_.origin == log_origin::alone
      ? node_.out.messages
      : node_.out.appends;
  outbox.push_back({node_.settings.self, to, std::move(append)});
}

// Section 10.2.2: appends are pipelined up to the window. If one is lost, the
// follower rejects the next.
void replicator::replicate() {
  for (auto& [id, follower] : followers_) {
    if (follower.next() < node_.log.first_index() &&
        !follower.disk.has_failed())
      request_entries(id, follower);
    else
      send_from_memory(id, follower);
  }
}

void replicator::send_from_memory(node_id to, progress& follower) {
  const auto& entries = node_.log.entries();
  while (follower.next() <= entries.last() &&
         follower.may_send(node_.settings.appends_in_flight_max)) {
    const auto next = follower.next();
    const auto bytes = entries.has(next) ? payload_bytes(entries.at(next)) : 0;
    if (!entries.has(next) ||
        !withholds(follower, follower.space.can_send(bytes))) {
      send_append(to, follower);
      continue;
    }
    // A snapshot lacks what has been deleted since, so it may fit.
    if (!follower.space.can_store(bytes) && next <= node_.log.applied()) {
      follower.lacks();
      node_.out.needs_snapshot.push_back(to);
    }
    return;
  }
}

void replicator::request_entries(node_id to, progress& follower) {
  if (const auto bytes = follower.deferred_read_bytes;
      bytes != 0 && follower.space.can_store(bytes) &&
      withholds(follower, follower.space.can_send(bytes)))
    return;
  // Until an entry of this term is durable, the disk may still end with a log
  // that a snapshot has replaced.
  if (!follower.may_send(node_.settings.appends_in_flight_max) ||
      node_.log.durable_index() < term_start_ ||
      follower.bytes_in_flight() >= node_.settings.catch_up_bytes_max ||
      !follower.disk.begin_read())
    return;
  follower.wants_after = std::min(follower.wants_after, follower.next() - 1);
  const auto end =
    std::min(node_.log.first_index(),
             follower.next() + node_.settings.append_entries_max);
  node_.out.log_reads.push_back({to, node_.state.term, follower.next(), end - 1,
                                 std::min(node_.settings.append_bytes_max,
                                          node_.settings.catch_up_bytes_max)});
}

void replicator::entries_read(const log_read& request,
                              std::optional<stored_entries> stored) {
  const auto found = followers_.find(request.follower);
  if (request.term != node_.state.term || found == followers_.end())
    return;
  auto& follower = found->second;
  follower.disk.end_read();
  if (follower.next() != request.first ||
      !follower.may_send(node_.settings.appends_in_flight_max))
    return; // a response has moved the follower meanwhile
  if (!stored || withholds_backlog(follower, stored->backlog_bytes)) {
    follower.disk.fail();
    return follower.probe(node_.log.first_index());
  }
  ENSURE(!stored->entries.empty());
  const auto& last = stored->entries.back();
  ENSURE(stored->entries.front().index == request.first &&
         last.index <= request.last);
  size_t bytes = 0;
  for (const auto& e : stored->entries)
    bytes += payload_bytes(e);
  const bool is_early = follower.space.can_store(stored->backlog_bytes) &&
                        withholds(follower, follower.space.can_send(bytes));
  follower.deferred_read_bytes = is_early ? bytes : 0;
  if (is_early)
    return;
  follower.sent(last.index, bytes);
  follower.disk.sent(follower.next() - 1,
                     follower.replicating() ? last.term : stored->before_term,
                     stored->released);
  append_request append;
  append.done_with = stored->released;
  append.before_index = request.first - 1;
  append.before_term = stored->before_term;
  append.entries = std::move(stored->entries);
  post_append(request.follower, std::move(append));
}

bool replicator::on_response(node_id from, const append_response& response) {
  auto found = followers_.find(from);
  if (response.term != node_.state.term || found == followers_.end() ||
      (response.accepted && response.index > node_.log.last_index()))
    return false;
  auto& follower = found->second;
  // Section 6.4: a rejection also confirms the leadership.
  follower.heard = node_.now;
  follower.answered = true;
  follower.round = std::max(follower.round, response.round);
  if (follower.honors_lease) // otherwise it promises nothing for a lease
    follower.asked =
      std::max(follower.asked, std::min(response.sent, node_.now));
  // A follower that rejects an entry after it has acknowledged it has lost its
  // disk, so the end of its log must be found again.
  if (!response.accepted && response.index != 0 && follower.match() != 0 &&
      response.before_index <= follower.match() &&
      response.sent > follower.accepted_at) {
    follower.forgot(response.index);
    follower.wants_after =
      std::min(follower.wants_after, node_.log.first_index() - 1);
  }
  if (response.accepted) {
    follower.accepted(response.index);
    follower.accepted_at = node_.now;
  } else if (follower.refused(response.before_index, response.index) &&
             response.before_index < node_.log.first_index() &&
             follower.disk.has_failed()) {
    // Section 5.1: its next entry is gone. The snapshot will contain the
    // applied entries, and later ones are kept for it.
    follower.lacks();
    follower.wants_after = node_.log.applied();
    node_.out.needs_snapshot.push_back(from);
  }
  return true;
}

void replicator::snapshot_sent(node_id to, index_t index) {
  auto found = followers_.find(to);
  if (found == followers_.end() || !found->second.lacking())
    return;
  auto& follower = found->second;
  follower.disk.retry();
  if (index != 0 && index <= node_.log.last_index()) {
    follower.probe(index + 1);
    follower.wants_after = index;
  } else {
    follower.probe(node_.log.first_index());
    follower.sent(0); // not before the next heartbeat
  }
}

void replicator::compact_log() {
  auto unneeded =
    std::min(node_.log.applied(),
             retention{followers_, node_.now}.in_memory(
               node_.log.first_index(), node_.settings.election_ticks));
  // A follower's history_check asks for the last entry that it has.
  if (!followers_.empty() && unneeded > 0)
    --unneeded;
  node_.log.compact(unneeded, node_.settings.retain_bytes_max);
}

} // namespace queen::raft
