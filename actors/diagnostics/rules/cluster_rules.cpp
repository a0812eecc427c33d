#include "actors/diagnostics/rules/cluster_rules.hpp"

#include "actors/diagnostics/rules/wording.hpp"
#include "actors/protocol/events.hpp"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace queen::actors::diagnostics {

using namespace domain;

namespace {

// The lag up to which a learner can be promoted.
constexpr uint64_t node_lag_max = 1000;

using events::pluralize;

action view_members() {
  return {"View the cluster members", "GET", "/api/v1/raft/members"};
}

bool is_voter(const facts& input, const node_facts& node) {
  return std::any_of(
    input.raft_groups.begin(), input.raft_groups.end(), [&](const auto& group) {
      return std::count(group.voters.begin(), group.voters.end(), node.id) > 0;
    });
}

void add_disk(const node_facts& node, std::string title,
              std::string_view reason, std::vector<finding>& out) {
  finding alert;
  alert.node = node.id;
  alert.id = std::to_string(node.id);
  alert.title = "Node " + alert.id + ": " + std::move(title);
  alert.explanation =
    fmt::format("{} Usage is {}%. At {}% pushes are rejected; acks and "
                "deletions still work.",
                reason, node.disk_used_percent, node.disk_high_percent);
  alert.actions = {view_members()};
  out.push_back(std::move(alert));
}

/// Finds disks that reach their limit in [FromDays, ToDays) days.
template <int64_t FromDays, int64_t ToDays>
void find_filling_disks(const facts& input, std::vector<finding>& out) {
  for (auto& node : input.nodes)
    if (!node.rejects_writes && node.full_in_us &&
        *node.full_in_us >= FromDays * day && *node.full_in_us < ToDays * day)
      add_disk(node,
               "disk limit will be reached in about " +
                 format_age(0, *node.full_in_us),
               "Estimated from the last 6 hours.", out);
}

/// Finds certificates with at most `ToDays` days left, and more than `FromDays`
/// unless that is 0.
template <int64_t FromDays, int64_t ToDays>
void find_expiring_certificates(const facts& input, std::vector<finding>& out) {
  for (auto& node : input.nodes)
    for (auto& [setting, expires_at] : node.certificates) {
      const auto left = expires_at - input.now;
      if (left > ToDays * day || (FromDays != 0 && left <= FromDays * day))
        continue;
      finding alert;
      alert.node = node.id;
      alert.id = std::to_string(node.id).append("/").append(setting);
      alert.title = "Node " + std::to_string(node.id) + ": the certificate in ";
      alert.title.append(setting).append(
        left <= 0 ? " has expired"
                  : " expires in " + format_age(input.now, expires_at));
      alert.explanation = "New connections fail from " +
                          format_time(expires_at) +
                          ". Replace the file; the node reloads it.";
      alert.actions = {view_members()};
      out.push_back(std::move(alert));
    }
}

} // namespace

void find_leaderless(const facts& input, std::vector<finding>& out) {
  for (auto& raft_group : input.raft_groups) {
    if (raft_group.leader != 0)
      continue;
    finding alert;
    alert.id = std::to_string(raft_group.group);
    alert.title =
      "Raft group " + std::to_string(raft_group.group) + " has no leader";
    alert.explanation = "Writes are unavailable until a majority of its " +
                        std::to_string(raft_group.voters.size()) +
                        " voters can reach each other.";
    if (!input.nodes.empty()) // only the default tenant sees the nodes
      alert.actions = {view_members()};
    out.push_back(std::move(alert));
  }
}

void find_quorum_at_risk(const facts& input, std::vector<finding>& out) {
  for (auto& raft_group : input.raft_groups) {
    auto majority = raft_group.voters.size() / 2 + 1;
    if (raft_group.leader == 0 || raft_group.unreachable.empty() ||
        raft_group.voters.size() - raft_group.unreachable.size() > majority)
      continue;
    finding alert;
    alert.node = raft_group.unreachable.front();
    alert.id = std::to_string(alert.node);
    alert.count = raft_group.unreachable.size();
    alert.title = "One more node failure will stop all writes";
    alert.explanation =
      "Node " + std::to_string(alert.node) +
      " is unreachable, and all remaining voters are needed for a quorum.";
    alert.actions = {view_members()};
    out.push_back(std::move(alert));
    return; // one finding stands for all Raft groups
  }
}

bool has_stalled_disk(const node_facts& node) {
  return node.responded && node.disk_stalled;
}

void find_stalled_disks(const facts& input, std::vector<finding>& out) {
  for (const auto& node : input.nodes) {
    if (!has_stalled_disk(node))
      continue;
    finding alert;
    alert.node = node.id;
    alert.id = std::to_string(node.id);
    alert.title = "Node " + alert.id + ": the disk has stalled";
    alert.explanation =
      "The node stores no writes, so it does not count towards a majority. "
      "Repair or replace its disk, and stop no other node meanwhile.";
    alert.actions = {view_members()};
    out.push_back(std::move(alert));
  }
}

bool is_lagging(const node_facts& node) {
  return node.responded && node.lagging;
}

void find_lagging_voters(const facts& input, std::vector<finding>& out) {
  for (const auto& node : input.nodes) {
    if (!is_lagging(node) || !is_voter(input, node))
      continue;
    finding alert;
    alert.node = node.id;
    alert.id = std::to_string(node.id);
    alert.title = "Node " + alert.id + " lacks committed entries";
    alert.explanation =
      "The node does not count towards a majority until it has caught up, so "
      "stop no other node. If this lasts, check its version, its log and its "
      "disk space.";
    alert.actions = {view_members()};
    out.push_back(std::move(alert));
  }
}

bool has_claimants(const node_facts& node) {
  return !node.claimants.empty();
}

void find_earlier_clusters(const facts& input, std::vector<finding>& out) {
  for (const auto& node : input.nodes)
    for (const auto claimant : node.claimants) {
      finding alert;
      alert.node = claimant;
      alert.id = std::to_string(claimant);
      alert.title = "Node " + alert.id + " has the data of an earlier cluster";
      alert.explanation =
        "That cluster counts this cluster's voters as its own. If they have "
        "lost their disks, the node may have the last copy of the data, so "
        "keep "
        "its directory (docs/backups.md). If its data is obsolete, stop it.";
      alert.actions = {view_members()};
      out.push_back(std::move(alert));
    }
}

bool has_failed_links(const node_facts& node) {
  return !node.unreachable.empty();
}

void find_failed_links(const facts& input, std::vector<finding>& out) {
  const auto is_live_voter = [&](const node_facts& node) {
    return node.responded && is_voter(input, node);
  };
  for (const auto& from : input.nodes)
    for (const auto& to : input.nodes) {
      if (std::count(from.unreachable.begin(), from.unreachable.end(), to.id) ==
            0 ||
          !is_live_voter(from) || !is_live_voter(to))
        continue;
      finding alert;
      alert.node = from.id;
      alert.id = fmt::format("{}/{}", from.id, to.id);
      alert.title =
        fmt::format("Node {} cannot connect to node {}", from.id, to.id);
      alert.explanation =
        fmt::format("Both nodes run, but they cannot elect each other if the "
                    "leader fails. The log of node {} has the cause. Check its "
                    "QUEEN_RAFT_PEERS, DNS and the firewall.",
                    from.id);
      alert.actions = {view_members()};
      out.push_back(std::move(alert));
    }
}

bool has_differing_voters(const facts& input) {
  std::vector<finding> found;
  find_differing_voters(input, found);
  return !found.empty();
}

void find_differing_voters(const facts& input, std::vector<finding>& out) {
  for (const auto& group : input.raft_groups) {
    const auto& first = input.raft_groups.front();
    // Without a leader, this node's list of voters may be outdated.
    if (first.leader == 0 || group.leader == 0 || group.voters == first.voters)
      continue;
    finding alert;
    alert.title = "A membership change is incomplete";
    alert.explanation =
      fmt::format("Raft group {} has the voters {}, but group {} has {}. "
                  "Repeat the change until it succeeds.",
                  first.group, fmt::join(first.voters, ", "), group.group,
                  fmt::join(group.voters, ", "));
    alert.actions = {{"View the members of each Raft group", "GET",
                      "/api/v1/system/raft/membership"}};
    out.push_back(std::move(alert));
    return;
  }
}

void find_missing_nodes(const facts& input, std::vector<finding>& out) {
  for (auto& node : input.nodes) {
    // Skip nodes that `no-leader` or `one-fault` already covers.
    bool reported = std::any_of(
      input.raft_groups.begin(), input.raft_groups.end(), [&](auto& group) {
        return group.leader == 0 ||
               (group.voters.size() - group.unreachable.size() <=
                  group.voters.size() / 2 + 1 &&
                std::count(group.unreachable.begin(), group.unreachable.end(),
                           node.id) > 0);
      });
    if (node.responded || reported)
      continue;
    finding alert;
    alert.node = node.id;
    alert.id = std::to_string(node.id);
    alert.title = "Node " + alert.id + " is not responding";
    alert.explanation =
      "Its metrics and alerts are missing from this response.";
    alert.actions = {view_members()};
    out.push_back(std::move(alert));
  }
}

void find_full_disks(const facts& input, std::vector<finding>& out) {
  for (auto& node : input.nodes)
    if (node.rejects_writes)
      add_disk(node, "disk limit reached", "Free space or enlarge the disk.",
               out);
}

void find_slow_nodes(const facts& input, std::vector<finding>& out) {
  for (auto& node : input.nodes) {
    if (!node.responded || node.behind <= node_lag_max)
      continue;
    finding alert;
    alert.node = node.id;
    alert.id = std::to_string(node.id);
    alert.count = node.behind;
    alert.title = "Node " + alert.id + " is behind";
    alert.explanation =
      fmt::format("Its log is {} entries behind the leader's. Do not stop "
                  "another node until it has caught up.",
                  node.behind);
    alert.actions = {view_members()};
    out.push_back(std::move(alert));
  }
}

void find_restarts(const facts& input, std::vector<finding>& out) {
  for (auto& node : input.nodes) {
    if (!node.responded || node.restarts == 0)
      continue;
    finding alert;
    alert.node = node.id;
    alert.id = std::to_string(node.id);
    alert.count = node.restarts;
    alert.title = "Node " + alert.id + ": actors failed " +
                  pluralize(node.restarts, "time") + " since it started";
    alert.explanation = "They were restarted and no data was lost. See the "
                        "node's log for the causes.";
    alert.actions = {
      {"View the restarts", "GET", "/api/v1/events?kind=restarted"}};
    out.push_back(std::move(alert));
  }
}

bool has_backup_schedule(const node_facts& node) {
  return node.backup.has_value();
}

void find_overdue_backups(const facts& input, std::vector<finding>& out) {
  for (auto& node : input.nodes) {
    if (!node.backup || (node.backup->last_error.empty() &&
                         input.now - node.backup->due <= 60 * minute))
      continue;
    const auto& backup = *node.backup;
    finding alert;
    alert.node = node.id;
    alert.id = std::to_string(node.id);
    alert.since = std::min(backup.due, input.now);
    alert.title = "Node " + alert.id + ": the scheduled backup " +
                  (backup.last_error.empty() ? "is overdue" : "is failing");
    alert.explanation = backup.last_success == 0
                          ? "The node has no complete backup."
                          : "Its newest complete backup is from " +
                              format_time(backup.last_success) + ".";
    if (!backup.last_error.empty())
      alert.explanation += " Last error: " + backup.last_error;
    alert.actions = {view_members()};
    out.push_back(std::move(alert));
  }
}

bool has_archive(const node_facts& node) {
  return node.archive.has_value();
}

void find_archive_problems(const facts& input, std::vector<finding>& out) {
  for (auto& node : input.nodes) {
    if (!node.archive)
      continue;
    const auto& archive = *node.archive;
    finding alert;
    alert.node = node.id;
    alert.id = std::to_string(node.id);
    alert.since = input.now - archive.delay_us;
    alert.title = "Node " + alert.id + ": the archive ";
    if (!archive.last_error.empty()) {
      alert.title += "is failing";
      alert.explanation = "Last error: " + archive.last_error;
    } else if (archive.delay_us > minute) {
      alert.title += "is delayed";
      alert.explanation =
        "The writes since " + format_time(alert.since) +
        " have not left the node. Check the shipping service.";
    } else if (archive.last_gap_at != 0 &&
               input.now - archive.last_gap_at < 60 * minute) {
      alert.since = archive.last_gap_at;
      alert.title += "has a gap";
      alert.explanation = "The node takes a new base. `queenctl archive list` "
                          "shows whether another node's files fill the gap.";
    } else if (!archive.is_restorable) {
      alert.title += "does not protect new writes";
      alert.explanation =
        "The node has not yet shipped its first log files after a restart, or "
        "its next base. If this lasts, check its connection to the other nodes "
        "and the shipping service.";
    } else if (archive.unprotected_us > minute) {
      alert.since = input.now - archive.unprotected_us;
      alert.title += "is behind the cluster";
      alert.explanation = "The node may lack the writes since " +
                          format_time(alert.since) +
                          ". Check its connection to the leader.";
    } else {
      continue;
    }
    alert.actions = {view_members()};
    out.push_back(std::move(alert));
  }
}

bool has_certificates(const node_facts& node) {
  return !node.certificates.empty();
}

void find_unauthenticated(const facts& input, std::vector<finding>& out) {
  if (!input.unauthenticated)
    return;
  finding alert;
  alert.title = "Authentication is off";
  alert.explanation =
    "The API listens on a non-loopback address with QUEEN_ALLOW_ANONYMOUS, so "
    "any client that can reach it has full access.";
  out.push_back(std::move(alert));
}

bool was_restored_recently(const facts& input) {
  return input.restored_at != 0 && input.now - input.restored_at < day;
}

void find_recent_restore(const facts& input, std::vector<finding>& out) {
  if (!was_restored_recently(input))
    return;
  finding alert;
  alert.since = std::min(input.restored_at, input.now);
  alert.title = "Schedules and flow policies may be gone after a restore";
  alert.explanation =
    "A restore or a forced recovery took the cluster back to an earlier state. "
    "Schedules and flow policies that were declared after that state are gone, "
    "and those that were removed are back. Restart the programs that declare "
    "them, and repeat the removals. This alert ends after 24 hours.";
  out.push_back(std::move(alert));
}

void find_manual_clock(const facts& input, std::vector<finding>& out) {
  if (!input.clock_is_manual)
    return;
  finding alert;
  alert.title = "Time stands still";
  alert.explanation =
    "QUEEN_CLOCK is manual, which is meant for tests. Leases do not expire and "
    "timers do not fire until the clock is advanced.";
  out.push_back(std::move(alert));
}

void find_disks_full_today(const facts& input, std::vector<finding>& out) {
  find_filling_disks<0, 1>(input, out);
}

void find_disks_full_soon(const facts& input, std::vector<finding>& out) {
  find_filling_disks<1, 14>(input, out);
}

void find_certificates_expiring_now(const facts& input,
                                    std::vector<finding>& out) {
  find_expiring_certificates<0, 3>(input, out);
}

void find_certificates_expiring_soon(const facts& input,
                                     std::vector<finding>& out) {
  find_expiring_certificates<3, 14>(input, out);
}

} // namespace queen::actors::diagnostics
