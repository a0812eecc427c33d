#include "actors/raft/group_report.hpp"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace queen::actors {

raft::members with_addresses(raft::members all, const raft::members& reached) {
  for (auto& [id, member] : all)
    if (auto at = reached.find(id);
        at != reached.end() && !at->second.raft.empty()) {
      member.raft = at->second.raft;
      member.http = at->second.http;
    }
  return all;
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
    domain::member_view view{
      id, member.voter, member.raft, member.http, id == self, core.last_index(),
      0};
    if (auto f = followers.find(id); f != followers.end()) {
      view.heard = f->second.heard;
      view.match = f->second.match;
      view.behind = core.last_index() - std::min(view.match, core.last_index());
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
  out.last = core.last_index();
  out.committed = core.commit_index();
  out.durable = core.durable_index();
  out.quorum_silent_us = us(core.quorum_silent_ticks());
  out.changes_members = core.changes_members();
  out.members = members;
  for (auto& [id, f] : core.followers())
    out.followers[id] = {f.match, f.heard,
                         f.silent_ticks ? std::optional{us(*f.silent_ticks)}
                                        : std::nullopt};
  return out;
}

seen shown_raft::show(bool whole) const {
  seen out;
  out.active = core_.durable_index() < core_.last_index();
  if (!whole)
    return out;
  auto all = with_addresses(core_.members(), reached_);
  auto own = all.find(self_);
  bool votes = own != all.end() && own->second.voter;
  const auto* role = core_.role() == raft::role::leader     ? "leader"
                     : core_.role() == raft::role::follower ? "follower"
                                                            : "candidate";
  out.state.text("role", votes ? role : "learner")
    .number("leader", core_.leader())
    .number("term", core_.term())
    .number("lastIndex", core_.last_index())
    .number("durableIndex", core_.durable_index())
    .number("committedIndex", core_.commit_index())
    .number("appliedIndex", status_.applied.load(std::memory_order_relaxed))
    .number("logEntries", core_.last_index() + 1 - core_.first_index())
    .number("logBytes", core_.log_bytes());
  auto followers = core_.followers();
  std::vector<shown> members;
  for (auto& [id, what] : all)
    members.push_back(member(id, what, followers));
  out.state.list("members", std::move(members));
  return out;
}

shown shown_raft::member(
  raft::node_id id, const raft::member& what,
  const std::map<raft::node_id, raft::follower_status>& known) const {
  shown out;
  out.number("id", id)
    .boolean("voter", what.voter)
    .text("raft", what.raft)
    .text("http", what.http);
  auto follower = known.find(id);
  if (id != self_ && follower == known.end())
    return out.null("heard").null("match").null("behind");
  bool heard = id == self_ || follower->second.heard;
  auto match = id == self_ ? core_.last_index() : follower->second.match;
  auto all = std::max(core_.last_index(), core_.leader_commit());
  return out.boolean("heard", heard)
    .number("match", match)
    .number("behind", all - std::min(match, all));
}

std::string report_other_history(uint32_t group,
                                 const raft::other_history& found) {
  auto what = fmt::format(
    "group {}: this node and node {} hold the data of different clusters: they "
    "differ at index {} of the log",
    group, found.leader, found.index);
  return found.majority
           ? what +
               ", and a majority follows that node. Nothing was changed here: "
               "start this node with the QUEEN_RAFT_PEERS of its own cluster, "
               "or on an empty QUEEN_RAFT_DIR"
           : what + "; nothing is taken from it";
}

std::string report_beginning(uint32_t group,
                             const std::set<raft::node_id>& unheard) {
  return fmt::format(
    "group {}: this node has no data or has cut the tail of its log, and votes "
    "when all voters have been heard, since a missing one may have more: node "
    "{} has not been heard",
    group, fmt::join(unheard, ", "));
}

error report_data_lost(uint32_t group) {
  return {errc::damaged,
          fmt::format("group {}: the corrupt data of this node was set aside, "
                      "and no other member has the data. Restore a backup "
                      "(docs/backups.md)",
                      group)};
}

std::string report_leader(uint32_t group, raft::node_id self,
                          const known_leader& before, const known_leader& now) {
  if (now.id != 0)
    return fmt::format("group {}: node {} leads in term {}", group, now.id,
                       now.term);
  const auto* why = now.term > before.term ? "a later term has begun"
                    : before.id == self
                      ? "too few of the others answer this node"
                      : "nothing was heard of it for an election timeout";
  return fmt::format("group {}: node {} leads no longer: {}", group, before.id,
                     why);
}

} // namespace queen::actors
