// Quorum arithmetic (Ongaro's thesis, section 3.5).

#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace queen::raft {

/// The smallest number of `voters` of which any two sets overlap.
constexpr size_t majority(size_t voters) {
  return voters / 2 + 1;
}

/// The highest value that a majority has reached; takes one value per voter.
/// For log indexes, this is the highest index that may be committed.
uint64_t reached_by_majority(std::vector<uint64_t> values);

/// Whether a leader can keep a majority that includes neither a candidate nor
/// one of its voters, and so does not learn of their term.
constexpr bool can_miss_election(size_t voters) {
  return voters >= majority(voters) + 2;
}

} // namespace queen::raft
