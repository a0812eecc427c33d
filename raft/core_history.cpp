// Whether a leader's log and this node's are of the same group. What is
// committed never changes, so an entry that both have committed must be the
// same on both. So must be entries of the same index and term (section 3.5),
// which the logs of two groups may have by accident: a leader's first message
// of a term is answered by asking for an entry that this node has, to compare
// what is in it.

#include "raft/core.hpp"

#include <algorithm>

namespace queen::raft {

namespace {

bool same(const entry& a, const entry& b) {
  if (a.term != b.term || a.kind != b.kind)
    return false;
  if (a.payload == b.payload)
    return true;
  static const std::string empty;
  return (a.payload ? *a.payload : empty) == (b.payload ? *b.payload : empty);
}

} // namespace

/// 0: nowhere.
index_t core::differs_at(const append_request& m) const {
  // A leader of this term or a later one has all that is committed here
  // (section 3.6.3), whatever it knows of that itself. One of the past may not.
  auto both = m.term >= state_.term ? commit_ : std::min(commit_, m.commit);
  auto at = m.before_index;
  if (at != 0 && at <= both && at + 1 >= log_.first() &&
      log_.term_at(at) != m.before_term)
    return at;
  for (auto& e : m.entries) {
    if (e.index > log_.last())
      break;
    if (!log_.has(e.index))
      continue;
    auto& mine = log_.at(e.index);
    bool must_match = e.index <= both || e.term == mine.term;
    if (must_match && !same(e, mine))
      return e.index;
  }
  return 0;
}

// Before anything else is made of a message, its term too.
bool core::same_history(node_id from, const append_request& m) {
  auto at = differs_at(m);
  bool fresh = stranger_.id != from || stranger_.term != m.term;
  if (at == 0 && fresh)
    return true;
  if (fresh) {
    stranger_ = {from, m.term, now_, at};
    leader_ = leader_ == from ? 0 : leader_;
  }
  // Who leads without this node's answers for so long has a majority.
  bool majority =
    now_ >= stranger_.since + uint64_t{2} * options_.election_ticks;
  if (fresh || majority)
    out_.differs = other_history{from, stranger_.differs_at, majority};
  return false;
}

/// The entry to compare before this message is taken; 0: none.
index_t core::compares_first(const append_request& m) {
  if (m.before_index < comparing_ &&
      comparing_ <= m.before_index + m.entries.size())
    comparing_ = 0; // it is among these, and the same
  if (comparing_ != 0 && comparing_ <= m.done_with)
    comparing_ = compared_ = 0; // nobody can send it any more: a later one
  if (comparing_ > log_.last())
    comparing_ = 0;
  if (compared_ == m.term && comparing_ != 0 && m.before_index >= comparing_)
    return comparing_; // this was on its way when it was asked for
  if (compared_ == m.term || m.before_index > log_.last())
    return 0;
  stranger_ = {};
  auto at = m.before_index;
  // The leader has in memory what comes after `done_with`.
  comparing_ = log_.has(at) && at > m.done_with ? at : 0;
  // A heartbeat from before what both have says nothing of what follows it.
  if (comparing_ != 0 || !m.entries.empty() || at == log_.last())
    compared_ = m.term;
  return comparing_;
}

} // namespace queen::raft
