#include "raft/recovery_source.hpp"

#include "raft/quorum.hpp"

#include <algorithm>

namespace queen::raft {

namespace {

/// Nothing limits what this voter may have acknowledged.
bool lost_unknown_entries(const voter_log& log) {
  return log.data.origin == log_origin::rejoining &&
         log.data.set_aside == log_position{};
}

/// No entry can have committed without this voter, as when a single node grows
/// into a cluster. Versions that record no origin are given the same trust.
bool is_only_holder(const voter_log& log) {
  return log.holds == voter_log::part::all &&
         (log.data.origin == log_origin::alone ||
          log.data.origin == log_origin::unknown);
}

bool has_lost_majority(const std::map<node_id, voter_log>& logs,
                       const std::set<node_id>& voters) {
  const auto lost = std::count_if(voters.begin(), voters.end(), [&](auto id) {
    return logs.contains(id) && lost_unknown_entries(logs.at(id));
  });
  return may_have_lost_entries(voters.size(), static_cast<size_t>(lost));
}

} // namespace

bool may_have_lost_entries(size_t voters, size_t lost) {
  return lost >= majority(voters);
}

// Of equal logs one that is `alone` wins, and then the lowest id, so that all
// nodes choose the same one.
node_id newest_voter(const std::map<node_id, voter_log>& logs) {
  node_id newest = 0;
  std::pair<log_position, bool> best;
  for (const auto& [id, log] : logs)
    if (const std::pair rank{log.last, log.data.origin == log_origin::alone};
        log.holds == voter_log::part::all && rank > best) {
      newest = id;
      best = rank;
    }
  return newest;
}

// A node under repair reports a log without a term.
node_id newest_member(const std::map<node_id, voter_log>& logs) {
  const auto newest =
    std::max_element(logs.begin(), logs.end(), [](auto& a, auto& b) {
      return a.second.last < b.second.last;
    });
  return newest != logs.end() && newest->second.last.term != 0 ? newest->first
                                                               : 0;
}

source_choice choose_source(const std::map<node_id, voter_log>& logs,
                            const std::set<node_id>& voters) {
  const auto count = [&](auto predicate) {
    return static_cast<size_t>(std::count_if(
      logs.begin(), logs.end(), [&](auto& e) { return predicate(e.second); }));
  };
  const auto blocked = [](recovery_block::cause reason, node_id newest) {
    return source_choice{false, 0, recovery_block{reason, newest}};
  };
  if (count([](auto& log) { return log.holds != voter_log::part::nothing; }) ==
      0)
    return {true};
  const auto newest = newest_voter(logs);
  if (newest == 0)
    return blocked(recovery_block::cause::no_log, newest_member(logs));
  const auto& source = logs.at(newest);
  if (count([&](auto& log) { return log.data.set_aside > source.last; }) != 0)
    return blocked(recovery_block::cause::source_behind, newest);
  // A former voter may know of a change of members that the source has missed.
  for (const auto id : {newest, newest_member(logs)}) {
    if (id != newest && (id == 0 || logs.at(id).last <= source.last))
      continue;
    const auto& listed = logs.at(id).data.voters;
    if (has_lost_majority(logs, listed.empty() ? voters : listed) &&
        count(is_only_holder) == 0)
      return blocked(recovery_block::cause::majority_lost, id);
  }
  return {false, newest};
}

} // namespace queen::raft
