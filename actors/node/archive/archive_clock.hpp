// Relates the wall clock, the cluster clocks and the ages of unshipped writes,
// across clock steps. Any thread may read a time; everything else belongs to
// the archiver's thread.

#pragma once

#include "actors/node/archive/archiver_wiring.hpp"
#include "persistence/archive/archive_progress.hpp"

#include <atomic>

namespace queen::actors {

class archive_clock {
public:
  /// `wiring` must outlive it.
  explicit archive_clock(const archiver_wiring& wiring)
    : wiring_(wiring), offsets_(wiring.groups.size()) {}

  domain::time_us now() const;
  /// Like `now`, but it ignores steps back, which would shrink every age.
  domain::time_us age_clock() const;
  domain::time_us on_age_clock(size_t group, domain::time_us stamp) const;
  /// For how long the group may have committed entries that this node has not
  /// heard of; INT64_MAX if unknown. Read it before the commit index.
  int64_t commit_age_us(size_t group) const;
  /// Empty while the commit indexes of all other groups are current.
  std::optional<domain::time_us> commits_stale_since(size_t group) const;

  /// Continues with the offsets of the last boot.
  void resume(const persistence::archive_progress& stored);
  void sample_offsets();
  /// The range of the samples since the last reset.
  persistence::clock_offsets offsets(uint32_t group) const {
    return offsets_[group];
  }
  void reset_offsets(uint32_t group) { offsets_[group] = clock_offset(group); }
  /// Copies the offsets into `progress`, unless they differ only by noise.
  void record_in(persistence::archive_progress& progress) const;

private:
  domain::time_us cluster_time(size_t group) const;
  persistence::clock_offsets clock_offset(uint32_t group) const;

  const archiver_wiring& wiring_;
  mutable std::atomic<int64_t> age_clock_ahead_us_{INT64_MIN};
  std::vector<persistence::clock_offsets> offsets_; // by group
};

} // namespace queen::actors
