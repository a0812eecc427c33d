#include "raft/replicated_log.hpp"

#include "config/ensure.hpp"

#include <utility>

namespace queen::raft {

replicated_log::replicated_log(restored& from)
  : log_(from.snapshot_index, from.snapshot_term, {}),
    membership_(std::max(from.snapshot_index, from.applied),
                std::move(from.members)),
    commit_(std::max(from.snapshot_index, from.applied)), delivered_(commit_),
    applied_(commit_) {
  for (auto& stored : from.entries)
    append(std::move(stored));
  ENSURE(commit_ <= log_.last());
  unsent_ = log_.last() + 1;
}

// No pending write can change the entries up to here. An entry that was
// replaced and came back is durable with its second write, not with its first.
index_t replicated_log::durable_index() const {
  auto next = unsent_;
  for (auto& pending : writes_)
    next = std::min(next, pending.first);
  return next - 1;
}

void replicated_log::append(entry added) {
  // Section 4.1: members count as soon as they are in the log. Applied
  // entries are older than the members that the log started with.
  if (added.kind == entry_kind::members && added.index > applied_) {
    auto all = named(added);
    ENSURE(all); // see is_well_formed
    membership_.add(added.index, std::move(*all));
    members_changed_ = true;
  }
  log_.append(std::move(added));
}

bool replicated_log::is_well_formed(const append_request& request) const {
  auto index = request.before_index;
  auto term = std::max<term_t>(request.before_term, 1);
  for (auto& e : request.entries) {
    if (e.index != ++index || e.term < term || e.term > request.term)
      return false;
    if (e.kind == entry_kind::members && !named(e))
      return false;
    // Nothing that is committed ever conflicts.
    if (e.index <= commit_ && log_.has(e.index) &&
        log_.term_at(e.index) != e.term)
      return false;
    if (e.index == log_.first() && e.term < log_.term_at(e.index - 1))
      return false;
    term = e.term;
  }
  return true;
}

bool replicated_log::try_append(const append_request& request) {
  auto known = log_.first() - 1; // all up to there is committed, so it matches
  if (request.before_index > log_.last() ||
      (request.before_index > known &&
       log_.term_at(request.before_index) != request.before_term))
    return false;
  for (auto& e : request.entries) {
    if (e.index <= known || log_.term_at(e.index) == e.term)
      continue;
    if (log_.has(e.index)) {
      // A conflict deletes it and all that follow.
      log_.truncate(e.index - 1);
      members_changed_ |= membership_.truncate(e.index - 1);
      unsent_ = std::min(unsent_, e.index);
    }
    append(e);
  }
  return true;
}

// Skips the whole conflicting term, so that the leader needs few attempts.
index_t replicated_log::conflict_hint(index_t before_index) const {
  if (before_index > log_.last())
    return log_.last() + 1;
  const auto conflicting = log_.term_at(before_index);
  auto index = before_index;
  while (index > std::max(commit_ + 1, log_.first()) &&
         log_.term_at(index - 1) == conflicting)
    --index;
  return index;
}

bool replicated_log::on_persisted(term_t term, index_t index) {
  auto done = std::find_if(writes_.begin(), writes_.end(), [&](auto& pending) {
    return pending.last == index && pending.term == term;
  });
  if (done == writes_.end())
    return false;
  writes_.erase(writes_.begin(), done + 1);
  return true;
}

void replicated_log::compact(index_t index, size_t bytes_max) {
  membership_.settle(applied_);
  log_.compact(std::min(index, applied_));
  while (log_.footprint() > bytes_max && log_.first() <= applied_)
    log_.compact(log_.first());
}

void replicated_log::reset(index_t index, term_t term, members all) {
  ENSURE(index > commit_);
  log_ = entry_log(index, term, {});
  if (all.empty())
    all = membership_.first();
  membership_ = membership(index, std::move(all));
  members_changed_ = true;
  commit_ = delivered_ = applied_ = index;
  unsent_ = index + 1;
  writes_.clear();
}

void replicated_log::adopt_members(members initial) {
  ENSURE(log_.last() == 0 && membership_.now().empty());
  membership_ = membership(0, std::move(initial));
  members_changed_ = true;
}

void replicated_log::fill(output& out, uint64_t now) {
  if (std::exchange(members_changed_, false))
    out.members = membership_.now();
  if (unsent_ <= log_.last())
    writes_.push_back({unsent_, log_.last(), log_.last_term(), now});
  for (; unsent_ <= log_.last(); ++unsent_)
    out.entries.push_back(log_.at(unsent_));
  // A state machine must not get ahead of the durable log, or a crash would
  // leave it with a log that does not continue it.
  auto upto = std::min(commit_, durable_index());
  while (delivered_ < upto)
    out.committed.push_back(log_.at(++delivered_));
}

} // namespace queen::raft
