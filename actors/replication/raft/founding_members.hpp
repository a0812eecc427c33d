// Writes the members of a group to its log if no membership change has done so.
// Until then each boot takes them from QUEEN_RAFT_PEERS, where a mistake
// changes the majority. Part of the raft actor, on its thread.

#pragma once

#include "actors/replication/raft/raft_actor.hpp"

namespace queen::actors {

class founding_members {
public:
  explicit founding_members(const raft_wiring& wiring)
    : wiring_(wiring), core_(*wiring.core),
      recorded_(wiring.has_stored_members) {}

  /// A committed entry or a snapshot has named the members.
  void on_recorded() { recorded_ = true; }
  /// Returns the index of the entry, if this call has proposed it.
  std::optional<raft::index_t> propose_if_due();

private:
  bool voters_agree();
  void report_listed_non_members();

  const raft_wiring& wiring_;
  raft::core& core_;
  bool recorded_;
  bool has_checked_list_ = false;
  raft::term_t warned_in_term_ = 0;
};

} // namespace queen::actors
