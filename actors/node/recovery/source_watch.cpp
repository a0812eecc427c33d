#include "actors/node/recovery/source_watch.hpp"

#include "config/ensure.hpp"
#include "raft/recovery_source.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace queen::actors {

source_watch::source_watch(directory_survey survey,
                           const raft::members& configured, int64_t election_us)
  : survey_(std::move(survey)), election_us_(election_us) {
  for (const auto& group : survey_.groups)
    groups_.emplace_back().voters =
      raft::voters_of(group.members.empty() ? configured : group.members);
}

void source_watch::on_announcement(raft::node_id from, announcement announced) {
  announcements_[from] = std::move(announced);
}

bool source_watch::is_foreign(raft::node_id node) const {
  const auto& cluster = announcements_.at(node).cluster;
  return !survey_.cluster.empty() && !cluster.nil() &&
         to_string(cluster) != survey_.cluster;
}

void source_watch::on_message(uint32_t group, const raft::message& message,
                              int64_t now_us) {
  const auto sender = announcements_.find(message.from);
  if (group >= groups_.size() || sender == announcements_.end() ||
      is_foreign(message.from) ||
      (!survey_.cluster.empty() && sender->second.cluster.nil()))
    return;
  if (const auto* append = std::get_if<raft::append_request>(&message.body))
    on_append(group, append->term, now_us);
  // A log without a term is the report of another node under repair.
  if (const auto* request = std::get_if<raft::vote_request>(&message.body);
      request && request->last_term != 0)
    on_log_report(group, message.from,
                  {request->last_term, request->last_index});
}

// A leader has every entry that was committed up to its own term. One that
// lasts without this node's responses has a majority, so there is no later one.
void source_watch::on_append(uint32_t g, raft::term_t term, int64_t now_us) {
  auto& group = groups_[g];
  if (term > group.leader_term) {
    group.leader_term = term;
    group.leader_since_us = now_us;
  }
  if (const auto end = survey_.groups[g].end; end != raft::log_position{})
    group.proven |= term >= end.term;
  else
    group.proven |= term == group.leader_term &&
                    now_us >= group.leader_since_us + 2 * election_us_;
}

void source_watch::on_log_report(uint32_t g, raft::node_id from,
                                 raft::log_position last) {
  auto& group = groups_[g];
  group.logs[from] = last;
  if (const auto end = survey_.groups[g].end; end != raft::log_position{}) {
    group.proven |= last >= end;
    return;
  }
  const auto& data = announcements_.at(from).data;
  if (!group.voters.contains(from) ||
      (g < data.size() && data[g].origin == raft::log_origin::rejoining))
    return;
  group.complete_logs.insert(from);
  group.proven |= !raft::may_have_lost_entries(
    group.voters.size(), group.voters.size() - group.complete_logs.size());
}

bool source_watch::proven() const {
  return std::all_of(groups_.begin(), groups_.end(),
                     [](const auto& group) { return group.proven; });
}

std::string source_watch::report() const {
  const auto group =
    std::find_if(groups_.begin(), groups_.end(),
                 [](const auto& watched) { return !watched.proven; });
  ENSURE(group != groups_.end());
  const auto g = static_cast<size_t>(group - groups_.begin());
  auto out = fmt::format("group {}: no other member has shown that it holds "
                         "the data of this node",
                         g);
  if (const auto end = survey_.groups[g].end; end != raft::log_position{})
    out += fmt::format(", up to index {} of term {}", end.index, end.term);
  out += ". Its files stay in place. ";
  for (const auto& [node, announced] : announcements_)
    if (is_foreign(node))
      return out + fmt::format("Node {} belongs to another cluster, as after a "
                               "restore or a forced recovery. To join that "
                               "one, start this node on an empty directory "
                               "(docs/backups.md)",
                               node);
  out += "Start the members that have the data. If none has, restore a backup";
  const auto newest = std::max_element(
    group->logs.begin(), group->logs.end(),
    [](const auto& a, const auto& b) { return a.second < b.second; });
  if (newest != group->logs.end())
    out += fmt::format(", or give up the writes after index {}: start node {} "
                       "once with QUEEN_RAFT_RECOVER=true",
                       newest->second.index, newest->first);
  return out + " (docs/backups.md)";
}

} // namespace queen::actors
