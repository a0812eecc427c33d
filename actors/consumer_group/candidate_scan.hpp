// Decides when a consumer group reads the next slice of its queue's partitions,
// to find deliverable ones that are not in memory. Pure.

#pragma once

#include "actors/domain/ids.hpp"
#include "actors/flow/scan_cursor.hpp"

#include <cstddef>

namespace queen::actors {

class candidate_scan {
public:
  /// One slice takes about a millisecond; pops are served between slices.
  static constexpr int slice_rows = 1024;

  explicit candidate_scan(size_t candidates_max)
    : candidates_max_(candidates_max) {
    restart();
  }

  void restart() {
    cursor_ = {};
    cursor_.include(0);
    first_pass_slices_ = 0;
    pause_until_ = 0;
  }
  /// The queue has no partitions.
  void finish() {
    cursor_ = {};
    first_pass_slices_.reset();
  }
  /// The partition was dropped from memory.
  void include(domain::partition_id id) { cursor_.include(id); }
  void count_claim() { ++claims_since_slice_; }

  domain::partition_id from() const { return cursor_.from(); }
  /// A slice was read up to before `next`; none: to the end of the queue.
  void advance(std::optional<domain::partition_id> next, domain::time_us now) {
    cursor_.advance(next);
    claims_since_slice_ = 0;
    if (!next) {
      first_pass_slices_.reset();
      pause_until_ = now + pass_pause_us;
    } else if (first_pass_slices_) {
      ++*first_pass_slices_;
    }
  }

  bool done() const { return cursor_.done(); }
  bool in_first_pass() const { return first_pass_slices_.has_value(); }
  /// Whether ordering by policy should wait for more of the first pass.
  bool is_warming_up() const {
    return first_pass_slices_ && *first_pass_slices_ < warm_up_slices;
  }
  /// When a scan that waits for time continues; 0: it does not wait. Memory can
  /// be full of candidates that a policy holds back, and passes would then
  /// follow each other without end.
  domain::time_us paused_until(size_t candidates, domain::time_us now) const {
    return !done() && now < pause_until_ && candidates > candidates_max_ / 2
             ? pause_until_
             : 0;
  }
  /// Whether it is time for a slice although pops find candidates. Otherwise a
  /// stream of new messages would hide an old backlog.
  bool is_due(size_t candidates) const {
    const bool has_room = candidates + slice_rows <= candidates_max_;
    return claims_since_slice_ >= (has_room ? slice_rows / 8 : slice_rows);
  }

private:
  static constexpr domain::time_us pass_pause_us = 1'000'000;
  static constexpr int warm_up_slices = 256;

  size_t candidates_max_;
  scan_cursor<domain::partition_id> cursor_;
  std::optional<int> first_pass_slices_; // none: a pass has ended
  domain::time_us pause_until_ = 0;
  int64_t claims_since_slice_ = 0;
};

} // namespace queen::actors
