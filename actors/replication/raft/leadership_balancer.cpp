#include "actors/replication/raft/leadership_balancer.hpp"

#include <algorithm>
#include <iterator>

#include <fmt/format.h>

namespace queen::actors {

namespace {

fitness_report announced_by(raft::node_id node, const leadership_view& view) {
  const auto found = view.reports.find(node);
  return found == view.reports.end() ? fitness_report{} : found->second;
}

} // namespace

leadership_view observe_leadership(const raft::core& core,
                                   const fitness_table* table) {
  leadership_view view;
  view.leader = core.leader();
  view.leads = core.leads();
  view.members = core.members();
  if (view.leads)
    view.followers = core.followers();
  view.last_index = core.log().last_index();
  if (table)
    view.reports = table->all();
  return view;
}

void leadership_balancer::backoff::extend(int64_t now, uint64_t cause_boot_id) {
  const bool recurs = ticks != 0 && now < until + backoff_max_ticks;
  ticks = recurs ? std::min(2 * ticks, backoff_max_ticks) : backoff_min_ticks;
  until = now + ticks;
  boot_id = cause_boot_id;
}

void leadership_balancer::on_elected(int64_t now) {
  balance_at_ = now + interval_ticks;
  relieve_at_ = now + unfit_grace_ticks;
}

void leadership_balancer::on_handed_over(int64_t now, raft::node_id from,
                                         const leadership_view& view) {
  if (preferred(view) == self_)
    return;
  handover_.from = from;
  handover_.delay.extend(now, announced_by(from, view).boot_id);
  handover_.manual_until = now + manual_hold_ticks;
}

raft::node_id leadership_balancer::on_requested(int64_t now, raft::node_id to,
                                                const leadership_view& view) {
  on_elected(now); // no transfer of the balancer may replace this one
  return to != 0 ? to : fit_successor(now, view);
}

std::optional<leadership_balancer::transfer>
leadership_balancer::tick(int64_t now, const leadership_view& view) {
  expire_backoffs(view);
  if (!view.leads)
    return std::nullopt;
  auto next = relieve(now, view);
  if (!next)
    next = balance(now, view);
  if (next) {
    attempts_[next->to].extend(now, announced_by(next->to, view).boot_id);
    on_elected(now); // the transfer needs time to finish or to fail
    transfers_until_ = now + transfer_ticks;
  }
  return next;
}

bool leadership_balancer::can_hand_over(int64_t now,
                                        const leadership_view& view) const {
  const auto voters = raft::voters_of(view.members);
  const auto with_space =
    std::count_if(voters.begin(), voters.end(), [&](raft::node_id voter) {
      return announced_by(voter, view).state != fitness::disk_full;
    });
  return 2 * static_cast<size_t>(with_space) > voters.size() &&
         (now < transfers_until_ || fit_successor(now, view) != 0);
}

// A restart ends the backoff that a node caused, so that leadership returns
// soon after a rolling restart.
void leadership_balancer::expire_backoffs(const leadership_view& view) {
  std::erase_if(attempts_, [&](const auto& attempt) {
    return attempt.first == view.leader ||
           !view.members.contains(attempt.first) ||
           attempt.second.boot_id != announced_by(attempt.first, view).boot_id;
  });
  const auto predecessor = announced_by(handover_.from, view);
  // Without a boot id, a shutdown cannot be told from a manual transfer.
  if (predecessor.boot_id == 0 ||
      predecessor.boot_id != handover_.delay.boot_id ||
      !view.members.contains(handover_.from))
    handover_ = {};
  else if (is_unfit(predecessor.state))
    handover_.manual_until = 0; // its disk was the reason
}

raft::node_id
leadership_balancer::preferred(const leadership_view& view) const {
  const auto voters = raft::voters_of(view.members);
  if (voters.empty())
    return 0;
  return *std::next(voters.begin(), static_cast<long>(group_ % voters.size()));
}

// Proposals are rejected during a transfer, so it must not wait for a snapshot
// or a long catch-up.
bool leadership_balancer::can_take_over(int64_t now, raft::node_id node,
                                        const leadership_view& view) const {
  const auto found = view.followers.find(node);
  if (found == view.followers.end() || is_unfit(announced_by(node, view).state))
    return false;
  if (const auto attempt = attempts_.find(node);
      attempt != attempts_.end() && now < attempt->second.until)
    return false;
  const auto& follower = found->second;
  return follower.heard && !follower.snapshot &&
         follower.match + lag_max >= view.last_index;
}

/// The preferred node, which saves a second transfer, or else the voter with
/// the longest log. A node that announces no fitness may be as full as this
/// one, so it does not qualify.
raft::node_id
leadership_balancer::fit_successor(int64_t now,
                                   const leadership_view& view) const {
  raft::node_id best = 0;
  for (const auto node : raft::voters_of(view.members)) {
    if (announced_by(node, view).state != fitness::fit ||
        !can_take_over(now, node, view))
      continue;
    if (node == preferred(view))
      return node;
    if (best == 0 ||
        view.followers.at(node).match > view.followers.at(best).match)
      best = node;
  }
  return best;
}

std::optional<leadership_balancer::transfer>
leadership_balancer::relieve(int64_t now, const leadership_view& view) {
  const auto own = announced_by(self_, view).state;
  const auto voters = raft::voters_of(view.members);
  const bool any_fit =
    std::any_of(voters.begin(), voters.end(), [&](raft::node_id voter) {
      return announced_by(voter, view).state == fitness::fit;
    });
  // Members that became unfit together also recover at about the same time.
  if (!is_unfit(own) || !any_fit)
    relieve_at_ = now + unfit_grace_ticks;
  const auto successor = now < relieve_at_ ? 0 : fit_successor(now, view);
  if (successor == 0)
    return std::nullopt;
  return transfer{
    successor,
    fmt::format("Raft group {}: transferring leadership to node {}, because "
                "the disk of this node is {}",
                group_, successor,
                own == fitness::disk_full ? "above QUEEN_RAFT_DISK_HIGH_PCT"
                                          : "slow")};
}

std::optional<leadership_balancer::transfer>
leadership_balancer::balance(int64_t now, const leadership_view& view) {
  if (now <
      std::max({balance_at_, handover_.delay.until, handover_.manual_until}))
    return std::nullopt;
  balance_at_ = now + interval_ticks;
  const auto target = preferred(view);
  if (!can_take_over(now, target, view))
    return std::nullopt;
  return transfer{target, ""};
}

} // namespace queen::actors
