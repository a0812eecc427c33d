// What only a leader does: sending its log and committing.

#include "raft/core.hpp"

#include "config/ensure.hpp"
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
    send_heartbeat(id, f);
}

void core::send_heartbeat(node_id to, progress& f) {
  const auto before_term = f.disk.term_at(f.next() - 1);
  const bool awaits_read =
    !f.disk.has_failed() && f.may_send(options_.appends_in_flight_max);
  if (f.next() >= log_.first() || f.lacking() || !(before_term || awaits_read))
    return send_append(to, f);
  // The follower keeps its position before the entries in memory. If the term
  // there is not known yet, it rejects this heartbeat, but hears its leader.
  append_request m;
  m.done_with = f.disk.released().value_or(log_.first() - 1);
  m.before_index = (before_term ? f.next() : log_.first()) - 1;
  m.before_term = before_term.value_or(log_.term_at(m.before_index));
  post_append(to, std::move(m));
}

void core::send_append(node_id to, progress& f) {
  // A follower that seems to lack what is gone may still have it.
  if (f.next() < log_.first())
    f.skip_to(log_.first());
  append_request m;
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
      if (bytes + payload_bytes(e) > options_.append_bytes_max &&
          !m.entries.empty())
        break;
      bytes += payload_bytes(e);
      m.entries.push_back(e);
    }
  f.sent(at - 1, bytes);
  f.disk.sent(f.next() - 1, log_.term_at(f.next() - 1), std::nullopt);
  post_append(to, std::move(m));
}

void core::post_append(node_id to, append_request m) {
  m.term = state_.term;
  // The term's first commit ends the recovery of all followers, so the change
  // of the log's origin must be durable before they learn of it.
  m.commit = has_durable_state() ? commit_ : std::min(commit_, term_start_ - 1);
  m.round = round_;
  m.sent = now_;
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
  for (auto& [id, f] : followers_) {
    if (f.next() < log_.first() && !f.disk.has_failed())
      request_entries(id, f);
    else
      while (f.next() <= log_.last() &&
             f.may_send(options_.appends_in_flight_max))
        send_append(id, f);
  }
}

void core::request_entries(node_id to, progress& f) {
  // Until an entry of this term is durable, the disk may still end with a log
  // that a snapshot has replaced.
  if (!f.may_send(options_.appends_in_flight_max) || durable() < term_start_ ||
      f.bytes_in_flight() >= options_.catch_up_bytes_max ||
      !f.disk.begin_read())
    return;
  f.wants_after = std::min(f.wants_after, f.next() - 1);
  const auto end =
    std::min(log_.first(), f.next() + options_.append_entries_max);
  out_.log_reads.push_back(
    {to, state_.term, f.next(), end - 1,
     std::min(options_.append_bytes_max, options_.catch_up_bytes_max)});
}

void core::entries_read(const log_read& request,
                        std::optional<stored_entries> stored) {
  const auto found = followers_.find(request.follower);
  if (request.term != state_.term || found == followers_.end())
    return;
  auto& f = found->second;
  f.disk.end_read();
  if (f.next() != request.first || !f.may_send(options_.appends_in_flight_max))
    return; // a response has moved the follower meanwhile
  if (!stored) {
    f.disk.fail();
    return f.probe(log_.first());
  }
  ENSURE(!stored->entries.empty());
  const auto& last = stored->entries.back();
  ENSURE(stored->entries.front().index == request.first &&
         last.index <= request.last);
  size_t bytes = 0;
  for (const auto& e : stored->entries)
    bytes += payload_bytes(e);
  f.sent(last.index, bytes);
  f.disk.sent(f.next() - 1, f.replicating() ? last.term : stored->before_term,
              stored->released);
  append_request m;
  m.done_with = stored->released;
  m.before_index = request.first - 1;
  m.before_term = stored->before_term;
  m.entries = std::move(stored->entries);
  post_append(request.follower, std::move(m));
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
    f.wants_after = std::min(f.wants_after, log_.first() - 1);
  }
  if (m.accepted) {
    f.accepted(m.index);
    f.accepted_at = now_;
    advance_commit();
  } else if (f.refused(m.before_index, m.index) &&
             m.before_index < log_.first() && f.disk.has_failed()) {
    // Section 5.1: what it needs is gone. The snapshot that it gets will hold
    // what is applied here; what comes after that is kept for it.
    f.lacks();
    f.wants_after = applied_;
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
  f.disk.retry();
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
