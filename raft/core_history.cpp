// Detects a leader whose log belongs to another Raft group. Committed entries
// never change, so an entry that both nodes have committed must be identical.
// So must entries with the same index and term (section 3.5), which two
// unrelated groups can have by coincidence. A follower therefore rejects a
// leader's first append of a term, asks for an entry that it already has, and
// compares the contents.

#include "raft/core.hpp"

#include <algorithm>

namespace queen::raft {

namespace {

bool same_entry(const entry& a, const entry& b) {
  if (a.term != b.term || a.kind != b.kind)
    return false;
  if (a.payload == b.payload)
    return true;
  static const std::string empty;
  return (a.payload ? *a.payload : empty) == (b.payload ? *b.payload : empty);
}

} // namespace

/// Returns 0 if the logs agree.
index_t core::differs_at(const append_request& request) const {
  // A leader of this term or a later one has everything that is committed here
  // (section 3.6.3), even if its commit index is lower. An older leader may
  // not.
  auto committed_on_both =
    request.term >= state_.term ? commit_ : std::min(commit_, request.commit);
  auto at = request.before_index;
  if (at != 0 && at <= committed_on_both && at + 1 >= log_.first() &&
      log_.term_at(at) != request.before_term)
    return at;
  for (auto& e : request.entries) {
    if (e.index > log_.last())
      break;
    if (!log_.has(e.index))
      continue;
    auto& own = log_.at(e.index);
    bool must_match = e.index <= committed_on_both || e.term == own.term;
    if (must_match && !same_entry(e, own))
      return e.index;
  }
  return 0;
}

// Runs before any other use of the message, including its term.
bool core::same_history(node_id from, const append_request& request) {
  auto at = differs_at(request);
  bool new_leader =
    foreign_leader_.id != from || foreign_leader_.term != request.term;
  if (at == 0 && new_leader)
    return true;
  if (new_leader) {
    foreign_leader_ = {from, request.term, now_, at};
    leader_ = leader_ == from ? 0 : leader_;
  }
  // A leader that lasts this long without this node's responses has a majority.
  bool majority =
    now_ >= foreign_leader_.since + uint64_t{2} * options_.election_ticks;
  if (new_leader || majority)
    out_.divergence =
      log_divergence{from, foreign_leader_.differs_at, majority};
  return false;
}

/// The entry to compare before this message is accepted; 0: none.
index_t core::index_to_compare(const append_request& request) {
  if (request.before_index < comparing_ &&
      comparing_ <= request.before_index + request.entries.size())
    comparing_ = 0; // it is in this message, and it matches
  if (comparing_ != 0 && comparing_ <= request.done_with)
    comparing_ = compared_ = 0; // the leader has compacted it: pick a later one
  if (comparing_ > log_.last())
    comparing_ = 0;
  if (compared_ == request.term && comparing_ != 0 &&
      request.before_index >= comparing_)
    return comparing_; // this message was sent before the request arrived
  if (compared_ == request.term || request.before_index > log_.last())
    return 0;
  foreign_leader_ = {};
  auto at = request.before_index;
  // The leader still has the entries after `done_with`.
  comparing_ = log_.has(at) && at > request.done_with ? at : 0;
  // A heartbeat for an earlier index proves nothing about the entries after it.
  if (comparing_ != 0 || !request.entries.empty() || at == log_.last())
    compared_ = request.term;
  return comparing_;
}

} // namespace queen::raft
