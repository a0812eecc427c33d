// Relates the wall clock, the cluster clocks and the ages of unshipped writes,
// across clock steps and restarts. Any thread may read a time; everything else
// belongs to the archiver's thread.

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
  domain::time_us on_age_clock(size_t group, uint64_t index,
                               domain::time_us stamp) const;
  /// For how long the group may have committed entries that this node has not
  /// heard of; INT64_MAX if unknown. Read it before the commit index.
  int64_t commit_age_us(size_t group) const;
  /// Empty while the commit indexes of all other groups are current.
  std::optional<domain::time_us> commits_stale_since(size_t group) const;

  /// Continues from the last boot. Precondition: `age_clock` has been read.
  void resume(const persistence::archive_progress& stored);
  /// A cluster clock resumes at its last stamp only after an election, so it
  /// hides a step that the stamp still shows at boot. Call before `resume`.
  void on_stored_stamp(domain::time_us stamp);
  enum class boot_check : uint8_t { pending, stepped_back, passed };
  /// Whether the wall clock is further behind any group's clock than the last
  /// boot recorded. Passes only once all clocks are known. From any thread.
  boot_check check_boot() const;
  void end_boot_check() { recorded_offset_us_ = INT64_MAX; }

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
  std::atomic<int64_t> ahead_at_boot_us_{0};
  /// How far the cluster clock was ahead in the last boot, whose range of
  /// offsets includes 0. INT64_MAX once this boot's clock has been compared.
  std::atomic<int64_t> recorded_offset_us_{INT64_MAX};
  /// How far the newest stored stamp was ahead of the wall clock at boot.
  std::atomic<int64_t> stamp_offset_us_{INT64_MIN};
  std::vector<persistence::clock_offsets> offsets_; // by group
};

} // namespace queen::actors
