#include "actors/replication/raft/group_report.hpp"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace queen::actors {

raft::members with_addresses(raft::members members,
                             const raft::members& addresses) {
  for (auto& [id, member] : members)
    if (auto configured = addresses.find(id);
        configured != addresses.end() && !configured->second.raft.empty()) {
      member.raft = configured->second.raft;
      member.http = configured->second.http;
    }
  return members;
}

domain::members_reply report_members(uint32_t group, raft::node_id self,
                                     const raft::core& core,
                                     const raft::members& members) {
  domain::group_members out;
  out.group = group;
  out.leader = core.leader();
  out.term = core.term();
  auto followers = core.followers();
  for (auto& [id, member] : members) {
    domain::member_view view{id,
                             member.voter,
                             member.raft,
                             member.http,
                             id == self,
                             core.log().last_index(),
                             0};
    if (auto f = followers.find(id); f != followers.end()) {
      view.recently_active = f->second.heard;
      view.match = f->second.match;
      view.behind =
        core.log().last_index() - std::min(view.match, core.log().last_index());
    }
    out.members.push_back(std::move(view));
  }
  return {{std::move(out)}};
}

raft_view view_of(const raft::core& core, const raft::members& members,
                  int64_t tick_us) {
  auto us = [&](uint64_t ticks) {
    return static_cast<int64_t>(ticks) * tick_us;
  };
  raft_view out;
  out.leader = core.leader();
  out.term = core.term();
  out.last = core.log().last_index();
  out.committed = core.log().commit_index();
  out.durable = core.log().durable_index();
  out.quorum_silent_us = us(core.quorum_silent_ticks());
  out.changes_members = core.log().changes_members();
  out.members = members;
  for (auto& [id, f] : core.followers())
    out.followers[id] = {f.match, f.heard,
                         f.silent_ticks ? std::optional{us(*f.silent_ticks)}
                                        : std::nullopt};
  return out;
}

actor_status raft_inspector::inspect(bool detailed) const {
  actor_status out;
  out.active = core_.log().durable_index() < core_.log().last_index();
  if (!detailed)
    return out;
  auto configured = with_addresses(core_.members(), addresses_);
  auto own = configured.find(self_);
  bool votes = own != configured.end() && own->second.voter;
  const auto* role = core_.role() == raft::role::leader     ? "leader"
                     : core_.role() == raft::role::follower ? "follower"
                                                            : "candidate";
  out.state.text("role", votes ? role : "learner")
    .number("leader", core_.leader())
    .number("term", core_.term())
    .number("lastIndex", core_.log().last_index())
    .number("durableIndex", core_.log().durable_index())
    .number("committedIndex", core_.log().commit_index())
    .number("appliedIndex", status_.applied.load(std::memory_order_relaxed))
    .number("logEntries",
            core_.log().last_index() + 1 - core_.log().first_index())
    .number("logBytes", core_.log().entries().bytes());
  auto followers = core_.followers();
  std::vector<inspection_fields> members;
  for (auto& [id, info] : configured)
    members.push_back(member(id, info, followers));
  out.state.list("members", std::move(members));
  return out;
}

inspection_fields raft_inspector::member(
  raft::node_id id, const raft::member& info,
  const std::map<raft::node_id, raft::follower_status>& followers) const {
  inspection_fields out;
  out.number("id", id)
    .boolean("voter", info.voter)
    .text("raft", info.raft)
    .text("http", info.http);
  auto follower = followers.find(id);
  if (id != self_ && follower == followers.end())
    return out.null("heard").null("match").null("behind");
  bool heard = id == self_ || follower->second.heard;
  auto match = id == self_ ? core_.log().last_index() : follower->second.match;
  auto newest = std::max(core_.log().last_index(), core_.log().leader_commit());
  return out.boolean("heard", heard)
    .number("match", match)
    .number("behind", newest - std::min(match, newest));
}

std::string report_log_divergence(uint32_t group,
                                  const raft::log_divergence& divergence) {
  auto message = fmt::format(
    "group {}: this node and node {} hold the data of different clusters: they "
    "differ at index {} of the log",
    group, divergence.leader, divergence.index);
  return divergence.majority
           ? message + ", and a majority follows that node. No data was "
                       "changed: start this node with the QUEEN_RAFT_PEERS of "
                       "its own cluster, or on an empty QUEEN_RAFT_DIR"
           : message + "; ignoring that node";
}

std::string report_waiting_for_voters(uint32_t group,
                                      const std::set<raft::node_id>& unheard) {
  return fmt::format(
    "group {}: this node has no data or has cut the tail of its log, so it "
    "cannot vote until it has heard from all voters; waiting for node {}",
    group, fmt::join(unheard, ", "));
}

std::string report_recovery_block(uint32_t group,
                                  const raft::recovery_block& block) {
  using cause = raft::recovery_block::cause;
  if (block.newest == 0)
    return fmt::format("group {}: a member has set corrupt data aside, or was "
                       "started with QUEEN_RAFT_RECOVER and no data, and no "
                       "other member has that data. Restore a backup "
                       "(docs/backups.md)",
                       group);
  return fmt::format(
    "group {}: {}, so node {} may lack acknowledged writes, although it has "
    "the newest log. Bring the missing data back, restore a backup, or accept "
    "that log: start node {} once with QUEEN_RAFT_RECOVER=true "
    "(docs/backups.md)",
    group,
    block.reason == cause::source_behind
      ? "a member has set aside corrupt data that no other member has"
      : "a majority of the voters have lost their data",
    block.newest, block.newest);
}

std::string report_leader(uint32_t group, raft::node_id self, bool is_voter,
                          const known_leader& before, const known_leader& now) {
  if (now.id != 0)
    return fmt::format("group {}: node {} leads in term {}", group, now.id,
                       now.term);
  const auto* cause = now.term > before.term ? "a newer term has started"
                      : before.id != self
                        ? "it was silent for an election timeout"
                      : is_voter ? "it lost contact with a majority"
                                 : "it was removed from the voters";
  return fmt::format("group {}: node {} is no longer the leader: {}", group,
                     before.id, cause);
}

} // namespace queen::actors
