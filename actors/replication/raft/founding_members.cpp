#include "actors/replication/raft/founding_members.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <utility>

namespace queen::actors {

std::optional<raft::index_t> founding_members::propose_if_due() {
  if (!core_.leads())
    return std::nullopt;
  report_listed_non_members();
  // A single node stays unrecorded, so that a longer list can add its peers.
  if (recorded_ || !core_.log().config().lasting() ||
      core_.members().size() < 2 || !voters_agree())
    return std::nullopt;
  const auto index = core_.propose_members(core_.members());
  return index ? std::optional{*index} : std::nullopt;
}

// A mistake in the leader's list must not become permanent. A node that waits
// to be added announces no voters.
bool founding_members::voters_agree() {
  if (!wiring_.formats)
    return true;
  const auto& voters = core_.log().config().voters();
  for (const auto id : voters) {
    const auto peer = wiring_.formats->data_status_of(id, wiring_.group);
    if (id == wiring_.self || !peer || peer->voters.empty() ||
        peer->voters == voters)
      continue;
    if (std::exchange(warned_in_term_, core_.term()) != core_.term())
      wiring_.warn(fmt::format(
        "group {}: QUEEN_RAFT_PEERS lists the voters {} on this node, but {} "
        "on node {}. Acknowledged writes can be lost while the lists differ. "
        "Correct the wrong list, and restart its node",
        wiring_.group, fmt::join(voters, ", "), fmt::join(peer->voters, ", "),
        id));
    return false;
  }
  return true;
}

void founding_members::report_listed_non_members() {
  if (wiring_.group != 0 || std::exchange(has_checked_list_, true))
    return;
  for (const auto& [id, member] : wiring_.addresses)
    if (!core_.members().contains(id))
      wiring_.warn(fmt::format(
        "QUEEN_RAFT_PEERS lists node {}, which is not a member. The setting "
        "adds no member; use queenctl cluster add",
        id));
}

} // namespace queen::actors
