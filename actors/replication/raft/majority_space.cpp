#include "actors/replication/raft/majority_space.hpp"

#include "raft/quorum.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

namespace queen::actors {

namespace {

constexpr int64_t space_report_age_max_us = 1'000'000;
constexpr int64_t space_warning_interval_us = 60'000'000;

// QUEEN_RAFT_DISK_HIGH_PCT protects the leader's own disk. Without a majority,
// writes fail for that reason, and not for lack of space.
uint64_t storable_by_majority(const leadership_view& view) {
  const auto voters = raft::voters_of(view.members);
  std::vector<uint64_t> storable;
  for (const auto id : voters) {
    const auto follower = view.followers.find(id);
    const auto report = view.reports.find(id);
    if (follower == view.followers.end())
      storable.push_back(write_allowance::unlimited);
    else if (follower->second.heard && !follower->second.snapshot)
      storable.push_back(report == view.reports.end()
                           ? write_allowance::unlimited
                           : report->second.limits.storable_bytes);
  }
  const auto needed = raft::majority(voters.size());
  if (storable.size() < needed)
    return write_allowance::unlimited;
  std::sort(storable.begin(), storable.end());
  return storable[storable.size() - needed];
}

} // namespace

// A write shows in the reports one period after its commit.
void majority_space::advance_period() {
  const auto now_us = wiring_.env->steady_us();
  const auto& log = wiring_.core->log();
  if (log.commit_index() < std::min(period_index_, log.last_index()))
    period_ends_us_ = now_us + space_report_age_max_us;
  if (now_us < period_ends_us_)
    return;
  reported_bytes_ =
    std::exchange(period_bytes_, wiring_.status->allowance.taken());
  period_index_ = log.last_index();
  period_ends_us_ = now_us + space_report_age_max_us;
}

void majority_space::resume() {
  reported_bytes_ = period_bytes_ = wiring_.status->allowance.taken();
}

void majority_space::tick(const leadership_view& view) {
  advance_period();
  leading_ticks_ = view.leads ? leading_ticks_ + 1 : 0;
  // A new leader does not know yet which followers respond.
  const auto storable = leading_ticks_ > raft::options{}.heartbeat_ticks
                          ? storable_by_majority(view)
                          : write_allowance::unlimited;
  wiring_.status->allowance.allow(reported_bytes_, storable);
  const auto now_us = wiring_.env->steady_us();
  if (storable >= raft::space_budget::grace_bytes || now_us < next_warning_us_)
    return;
  next_warning_us_ = now_us + space_warning_interval_us;
  wiring_.warn(fmt::format(
    "group {}: a follower that the majority needs is out of disk space. Writes "
    "that add data get 507, and other entries can still exhaust its disk. Free "
    "space, or start the members that are down",
    wiring_.group));
}

} // namespace queen::actors
