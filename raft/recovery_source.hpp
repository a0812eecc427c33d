// Decides whether a group without a leader may continue from the newest log of
// its voters, some of which have lost data.

#pragma once

#include "raft/data_status.hpp"

#include <map>
#include <optional>

namespace queen::raft {

/// What one voter has reported.
struct voter_log {
  enum class part : uint8_t {
    nothing,
    some, // it will not stand for election, and its term is unknown
    all
  };
  part holds = part::nothing;
  term_t term = 0; // of the voter
  log_position last = {};
  data_status data = {};
};

/// Why the group cannot continue without an operator.
struct recovery_block {
  enum class cause : uint8_t {
    no_log,        // the group had data, and no voter can supply any
    source_behind, // a voter set aside a log that is newer than all others
    majority_lost  // the voters without data may have committed entries alone
  };
  cause reason = cause::no_log;
  node_id newest = 0; // the voter with the newest log; 0: none

  bool operator==(const recovery_block&) const = default;
};

struct source_choice {
  /// No voter has ever had an entry, so the group may start.
  bool all_empty = false;
  /// Its log has every committed entry; 0: none is known to.
  node_id source = 0;
  std::optional<recovery_block> block = std::nullopt;
};

/// Whether a committed entry may be missing from all logs of a group if this
/// many of its voters have lost theirs.
bool may_have_lost_entries(size_t voters, size_t lost);

/// The voter with the newest log that could be a source; 0: none.
node_id newest_voter(const std::map<node_id, voter_log>& logs);
/// The node with the newest log, even if it no longer votes; 0: none.
node_id newest_member(const std::map<node_id, voter_log>& logs);

/// `logs` has the reports of all `voters`, and of all that those two logs list.
source_choice choose_source(const std::map<node_id, voter_log>& logs,
                            const std::set<node_id>& voters);

} // namespace queen::raft
