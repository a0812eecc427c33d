#include "raft/history_check.hpp"

namespace queen::raft {

namespace {

bool same_entry(const entry& a, const entry& b) {
  if (a.term != b.term)
    return false;
  // A forced recovery replaces former memberships only in a survivor's memory.
  if (a.kind == entry_kind::noop || b.kind == entry_kind::noop)
    return a.kind != entry_kind::command && b.kind != entry_kind::command;
  if (a.kind != b.kind)
    return false;
  if (a.payload == b.payload)
    return true;
  static const std::string empty;
  return (a.payload ? *a.payload : empty) == (b.payload ? *b.payload : empty);
}

} // namespace

/// Returns 0 if the logs agree.
index_t history_check::differs_at(const append_request& request,
                                  term_t own_term) const {
  // A leader of this term or a later one has everything that is committed here
  // (section 3.6.3), even if its commit index is lower. An older leader may
  // not.
  auto committed_on_both = request.term >= own_term
                             ? log_.commit_index()
                             : std::min(log_.commit_index(), request.commit);
  auto at = request.before_index;
  if (at != 0 && at <= committed_on_both && at + 1 >= log_.first_index() &&
      log_.term_at(at) != request.before_term)
    return at;
  for (auto& e : request.entries) {
    if (e.index > log_.last_index())
      break;
    if (!log_.entries().has(e.index))
      continue;
    auto& own = log_.entries().at(e.index);
    bool must_match = e.index <= committed_on_both || e.term == own.term;
    if (must_match && !same_entry(e, own))
      return e.index;
  }
  return 0;
}

history_check::finding history_check::examine(node_id from,
                                              const append_request& request,
                                              term_t own_term, uint64_t now) {
  const auto index = differs_at(request, own_term);
  const bool new_leader =
    foreign_leader_.id != from || foreign_leader_.term != request.term;
  if (index == 0 && new_leader)
    return {};
  if (new_leader)
    foreign_leader_ = {from, request.term, now, index};
  // A leader that lasts this long without this node's responses has a majority.
  const bool majority =
    now >= foreign_leader_.since + uint64_t{2} * election_ticks_;
  if (!new_leader && !majority)
    return {true};
  return {true, log_divergence{from, foreign_leader_.differs_at, majority}};
}

index_t history_check::index_to_compare(const append_request& request) {
  if (request.before_index < comparing_ &&
      comparing_ <= request.before_index + request.entries.size())
    comparing_ = 0; // it is in this message, and it matches
  if (comparing_ != 0 && comparing_ <= request.done_with)
    comparing_ = compared_ = 0; // the leader has compacted it: pick a later one
  if (comparing_ > log_.last_index())
    comparing_ = 0;
  if (compared_ == request.term && comparing_ != 0 &&
      request.before_index >= comparing_)
    return comparing_; // this message was sent before the request arrived
  if (compared_ == request.term || request.before_index > log_.last_index())
    return 0;
  foreign_leader_ = {};
  auto at = request.before_index;
  // The leader still has the entries after `done_with`.
  comparing_ = log_.entries().has(at) && at > request.done_with ? at : 0;
  // A heartbeat for an earlier index proves nothing about the entries after it.
  if (comparing_ != 0 || !request.entries.empty() || at == log_.last_index())
    compared_ = request.term;
  return comparing_;
}

} // namespace queen::raft
