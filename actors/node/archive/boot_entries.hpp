// The empty entry that an archiving node has each Raft group commit after a
// boot. The node cannot know the age of earlier writes, because any clock may
// have stepped while it was down. Nor can it know whether its volume was rolled
// back: a leader's first entry has no stamp, and may equal that of an abandoned
// history. This entry has one. Both doubts end once it is shipped. Used by the
// archiver's thread.

#pragma once

#include "actors/node/archive/archive_clock.hpp"

namespace queen::actors {

class boot_entries {
public:
  /// Both must outlive it.
  boot_entries(const archiver_wiring& wiring, const archive_clock& clock)
    : wiring_(wiring), clock_(clock), groups_(wiring.groups.size()) {}

  /// Sends and repeats the requests. Call until `are_applied`.
  void poll();
  bool are_applied() const { return are_applied_; }
  /// An index at or after the group's entry; UINT64_MAX while unknown.
  uint64_t index(size_t group) const { return groups_[group].index; }

private:
  static constexpr int64_t unsent = INT64_MIN, in_flight = INT64_MAX;

  struct group_entry {
    /// When the request succeeded, on the steady clock. Set by any thread.
    std::shared_ptr<std::atomic<int64_t>> committed_us =
      std::make_shared<std::atomic<int64_t>>(unsent);
    uint64_t term = 0; // in which the request was sent
    uint64_t index = UINT64_MAX;
  };

  const archiver_wiring& wiring_;
  const archive_clock& clock_;
  std::vector<group_entry> groups_;
  bool are_applied_ = false;
};

} // namespace queen::actors
