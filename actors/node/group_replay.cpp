#include "actors/node/group_replay.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace queen::actors {

using persistence::record_kind;

namespace {

size_t bytes_of(const raft::entry& e) {
  return e.payload ? e.payload->size() : 0;
}

} // namespace

void group_replay::begin_at(place base) {
  base_ = base;
  entries_.clear();
  history_bytes_ = 0;
}

void group_replay::drop_front() {
  auto& front = entries_.front();
  history_bytes_ -= bytes_of(front);
  base_ = {front.index, front.term};
  entries_.pop_front();
}

result<void> group_replay::add(persistence::log_append record) {
  if (record.kind == record_kind::hard_state) {
    auto state = raft::decode_hard_state(*record.payload);
    if (!state)
      return state.reason();
    state_ = *state;
    origin_ = raft::origin_from(record.tag);
    return {};
  }
  if (record.kind == record_kind::entry)
    return add_entry(std::move(record));
  // The copy was in the store's place before the log heard of it.
  if (record.index > store_.index)
    return error{
      errc::damaged,
      fmt::format("the log of group {} restarts after index {}, but its store "
                  "ends at {}: log and store do not belong together",
                  record.group, record.index, store_.index)};
  begin_at({record.index, record.term});
  strays_ = false;
  return {};
}

result<void> group_replay::add_entry(persistence::log_append record) {
  // A leader of a later term replaced what came after.
  while (!entries_.empty() && entries_.back().index >= record.index) {
    if (entries_.back().index <= store_.index)
      history_bytes_ -= bytes_of(entries_.back());
    entries_.pop_back();
  }
  const place at{record.index, record.term};
  if (at.index <= store_.index) {
    strays_ = at.index == store_.index && at.term != store_.term;
    if (strays_)
      begin_at(store_);
    else if (at.index != last() + 1)
      begin_at(at); // the first that is left, or there was a gap
    if (last() >= at.index)
      return {};
  } else if (strays_) {
    return {};
  } else if (last() < store_.index) {
    begin_at(store_); // the log ended before the copy in the store
  }
  if (at.index != last() + 1)
    return error{
      errc::damaged,
      fmt::format("the log of group {} continues at index {} where {} is "
                  "needed: log and store do not belong together",
                  record.group, at.index, last() + 1)};
  entries_.push_back({at.term, at.index,
                      static_cast<raft::entry_kind>(record.tag),
                      std::move(record.payload)});
  if (at.index <= store_.index)
    history_bytes_ += bytes_of(entries_.back());
  while (history_bytes_ > kept_bytes_)
    drop_front();
  return {};
}

persistence::log_append group_replay::mark_tail_lost(uint32_t group) {
  state_.vote = raft::forgotten_vote;
  // The log copies the hard state to its end before it removes a segment, so
  // the tail may have held the only copy.
  if (!entries_.empty())
    state_.term = std::max(state_.term, entries_.back().term);
  return {record_kind::hard_state,
          static_cast<uint8_t>(origin_),
          group,
          state_.term,
          0,
          std::make_shared<const std::string>(raft::encode(state_))};
}

raft::restored group_replay::take() {
  if (last() < store_.index)
    begin_at(store_);
  raft::restored out;
  out.state = state_;
  out.origin = origin_;
  out.snapshot_index = base_.index;
  out.snapshot_term = base_.term;
  out.applied = store_.index;
  out.entries.assign(std::make_move_iterator(entries_.begin()),
                     std::make_move_iterator(entries_.end()));
  return out;
}

} // namespace queen::actors
