// What a leader knows of one follower's log, and how much it may send before
// the follower answers (thesis, figure 3.1 and section 10.2.2).

#pragma once

#include "raft/catch_up.hpp"
#include "raft/space_budget.hpp"

#include <deque>
#include <limits>

namespace queen::raft {

class progress {
public:
  progress(index_t next, uint64_t now) : heard(now), next_(next) {}

  index_t next() const { return next_; }
  index_t match() const { return match_; }
  bool replicating() const { return phase_ == phase::replicating; }
  bool lacking() const { return phase_ == phase::snapshot; }
  bool may_send(size_t window) const {
    return replicating() ? in_flight_.size() < window : !probe_sent_;
  }
  /// Of payload that is sent and not acknowledged.
  size_t bytes_in_flight() const;

  /// Entries up to `last` went out, from next() on.
  void sent(index_t last, size_t bytes = 0);
  void accepted(index_t index);
  /// The request after `before_index` did not fit; `hint` is where to look
  /// next. False for an answer to something older, which changes nothing.
  bool refused(index_t before_index, index_t hint);
  /// Nothing that it has said of its log holds any more.
  void forgot(index_t next);
  /// Ask whether it has everything before `next`.
  void probe(index_t next);
  /// The entries before `next` are gone.
  void skip_to(index_t next);
  /// It needs a snapshot. Until that is sent, or it turns out to match after
  /// all, it gets no entries.
  void lacks() {
    phase_ = phase::snapshot;
    probe_sent_ = true;
  }

  uint64_t heard;           // the tick of its last answer, section 6.2
  uint64_t accepted_at = 0; // the tick of the last that raised or kept match()
  bool answered = false;    // at all; before, `heard` is when this leader began
  uint64_t round = 0;       // the last read round it has answered, section 6.4
  uint64_t asked = 0;       // when the newest request that it answered was sent

  /// It may need the entries after this one.
  index_t wants_after = 0;
  static constexpr index_t nothing = std::numeric_limits<index_t>::max();
  catch_up disk;
  space_budget space;
  size_t deferred_read_bytes = 0; // of a read that came too early for `space`
  bool waits_for_space = false;   // its next entries did not fit
  bool honors_lease = true;       // see member_limits

private:
  // Probing: where the logs meet is not known, so one message at a time.
  // Replicating: it is known, so messages follow each other without an answer,
  // up to a window.
  enum class phase : uint8_t { probing, replicating, snapshot };

  struct sent_append {
    index_t last = 0;
    size_t bytes = 0;
  };

  index_t next_;
  index_t match_ = 0;
  phase phase_ = phase::probing;
  bool probe_sent_ = false;
  std::deque<sent_append> in_flight_; // oldest first
};

} // namespace queen::raft
