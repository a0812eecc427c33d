// What the nodes of a group say to each other.

#pragma once

#include "raft/types.hpp"

#include <variant>

namespace queen::raft {

/// RequestVote (section 3.4). `pre_vote` asks whether a vote would be given,
/// without a new term: pre-vote, section 9.6. With both flags it asks nothing:
/// a recovering node reports its log and term (data_recovery.hpp).
struct vote_request {
  term_t term = 0;
  index_t last_index = 0;
  term_t last_term = 0;
  bool pre_vote = false;
  bool transfer = false; // the leader itself asked for it, section 3.10
};
struct vote_response {
  term_t term = 0;
  bool granted = false;
  bool pre_vote = false;
};

/// AppendEntries (section 3.5), heartbeats too.
struct append_request {
  term_t term = 0;
  index_t before_index = 0;
  term_t before_term = 0;
  index_t commit = 0;
  // Both come back in the answer; section 6.4.
  uint64_t round = 0; // of reads
  uint64_t sent = 0;  // by the leader's own count of ticks
  std::vector<entry> entries;
  /// Up to here no member needs the log any more.
  index_t done_with = 0;
};
struct append_response {
  term_t term = 0;
  bool accepted = false;
  /// Accepted: the last entry that is known to match. Refused: where the
  /// leader should look next, an index whose predecessor may match.
  index_t index = 0;
  // Of the request:
  index_t before_index = 0;
  uint64_t round = 0;
  uint64_t sent = 0;
};

/// TimeoutNow (section 3.10): start an election at once.
struct timeout_now {
  term_t term = 0;
};

/// A heartbeat that may overtake entries, because it says nothing about the
/// log. A leader sends it when a follower's response is late, and the follower
/// echoes it. It postpones elections, but confirms no read and no lease.
struct keep_alive {
  term_t term = 0;
};

struct message {
  node_id from = 0;
  node_id to = 0;
  std::variant<vote_request, vote_response, append_request, append_response,
               timeout_now, keep_alive>
    body;
};

} // namespace queen::raft
