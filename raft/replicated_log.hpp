// A node's copy of the log: the entries in memory, the membership that they
// define, and how far they are durable, committed and applied.

#pragma once

#include "raft/entry_log.hpp"
#include "raft/options.hpp"
#include "raft/output.hpp"

#include <algorithm>

namespace queen::raft {

class replicated_log {
public:
  /// Moves the entries and members out of `from`.
  explicit replicated_log(restored& from);

  const entry_log& entries() const { return log_; }
  const membership& config() const { return membership_; }
  /// The first entry that is still in memory.
  index_t first_index() const { return log_.first(); }
  index_t last_index() const { return log_.last(); }
  term_t last_term() const { return log_.last_term(); }
  term_t term_at(index_t index) const { return log_.term_at(index); }
  index_t durable_index() const;
  index_t commit_index() const { return commit_; }
  /// The highest commit index that a leader has reported, even beyond this log.
  index_t leader_commit() const { return std::max(leader_commit_, commit_); }
  /// The last entry that an output has delivered for applying.
  index_t delivered() const { return delivered_; }
  index_t applied() const { return applied_; }
  /// Whether the newest membership change is still uncommitted.
  bool changes_members() const { return membership_.since() > commit_; }
  /// Whether a write that began at or before this tick is not durable yet.
  bool has_write_since(uint64_t tick) const {
    return !writes_.empty() && writes_.front().begun <= tick;
  }

  void append(entry added);
  /// Whether a leader could have sent these entries. Others would break the
  /// invariants of this log.
  bool is_well_formed(const append_request& request) const;
  /// Section 3.5, the consistency check. Returns false, and changes nothing, if
  /// this log lacks the entry before the request's.
  [[nodiscard]] bool try_append(const append_request& request);
  /// Where the leader should continue after `try_append` has failed.
  index_t conflict_hint(index_t before_index) const;
  void commit(index_t index) { commit_ = std::max(commit_, index); }
  void on_leader_commit(index_t index) {
    leader_commit_ = std::max(leader_commit_, index);
  }
  /// Returns false for a write of a log that a snapshot has replaced.
  bool on_persisted(term_t term, index_t index);
  void on_applied(index_t index) {
    applied_ = std::max(applied_, std::min(index, delivered_));
  }
  /// Drops the applied entries up to `index`, and further applied ones while
  /// the log occupies more than `bytes_max`.
  void compact(index_t index, size_t bytes_max);
  /// Restarts after a snapshot. Empty `all`: the members have never changed.
  void reset(index_t index, term_t term, members all);
  /// Requires an empty log without members.
  void adopt_members(members initial);
  /// Adds the entries to persist and to apply, and changed members.
  void fill(output& out, uint64_t now);

private:
  struct write {
    index_t first = 0;
    index_t last = 0;
    term_t term = 0;    // of the last
    uint64_t begun = 0; // at this tick
  };

  entry_log log_;
  membership membership_;
  index_t commit_, delivered_, applied_;
  index_t leader_commit_ = 0;
  index_t unsent_ = 1;       // first entry that no output has carried yet
  std::deque<write> writes_; // outputs with entries that are not durable yet
  bool members_changed_ = true;
};

} // namespace queen::raft
