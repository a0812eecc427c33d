// What the log has of one raft group, found record by record when a node boots,
// laid over what the group's store holds.
//
// The store may be ahead of the log and not on its path: another node's copy
// has taken its place, and the crash came before the log heard of it. Entries
// behind it that do not follow it are then no part of the group's log any more,
// and record_kind::snapshot must say so before anything new is appended.

#pragma once

#include "persistence/log/record.hpp"
#include "raft/core.hpp"

#include <deque>

namespace queen::actors {

class group_replay {
public:
  /// The last entry that the store holds. Of the entries up to there, as many
  /// bytes are kept, for followers that lack them.
  group_replay(raft::index_t index, raft::term_t term,
               size_t kept_bytes = raft::options{}.retain_bytes_max)
    : store_{index, term}, base_{store_}, kept_bytes_(kept_bytes) {}

  /// Errors: damaged, when the log does not lead on from the store;
  /// format_newer.
  result<void> add(persistence::log_append record);

  /// The tail of the log was cut, and with it perhaps votes and acknowledged
  /// entries of this group. Returns the record that keeps this known over
  /// restarts; it must be appended before any other.
  persistence::log_append mark_tail_lost(uint32_t group);

  /// The log must be told that it begins anew after the store.
  bool begins_anew() const { return strays_; }
  /// All but the members, which are not in the log alone.
  raft::restored take();

private:
  struct place {
    raft::index_t index = 0;
    raft::term_t term = 0;
  };

  raft::index_t last() const { return base_.index + entries_.size(); }
  void begin_at(place base);
  result<void> add_entry(persistence::log_append record);
  void drop_front();

  const place store_;
  raft::hard_state state_;
  raft::log_origin origin_ = raft::log_origin::unknown;
  place base_;
  std::deque<raft::entry> entries_; // after `base_`, without a gap
  // The log had another entry where the store ends, and nothing has replaced it
  // since: what follows is not of this log.
  bool strays_ = false;
  const size_t kept_bytes_;
  size_t history_bytes_ = 0; // of entries that the store holds
};

} // namespace queen::actors
