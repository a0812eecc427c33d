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

} // namespace

bool may_have_lost_entries(size_t voters, size_t lost) {
  return lost >= majority(voters);
}

source_choice choose_source(const std::map<node_id, voter_log>& logs,
                            size_t voters) {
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
  // Of equal logs the lowest id wins, so that all nodes choose the same one.
  node_id newest = 0;
  log_position last;
  for (auto& [id, log] : logs)
    if (log.holds == voter_log::part::all && log.last > last) {
      newest = id;
      last = log.last;
    }
  if (newest == 0)
    return blocked(recovery_block::cause::no_log, 0);
  if (count([&](auto& log) { return log.data.set_aside > last; }) != 0)
    return blocked(recovery_block::cause::source_behind, newest);
  if (may_have_lost_entries(voters, count(lost_unknown_entries)) &&
      count(is_only_holder) == 0)
    return blocked(recovery_block::cause::majority_lost, newest);
  return {false, newest};
}

} // namespace queen::raft
