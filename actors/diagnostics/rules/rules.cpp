#include "actors/diagnostics/rules/rules.hpp"

#include "actors/diagnostics/rules/cluster_rules.hpp"
#include "actors/diagnostics/rules/dead_letter_rules.hpp"
#include "actors/diagnostics/rules/outbox_rules.hpp"
#include "actors/diagnostics/rules/queue_rules.hpp"
#include "actors/diagnostics/rules/queue_size.hpp"
#include "actors/diagnostics/rules/retention_off.hpp"
#include "actors/diagnostics/rules/upgrade_rules.hpp"
#include "actors/diagnostics/rules/workflow_rules.hpp"

#include <algorithm>
#include <tuple>

namespace queen::actors::diagnostics {

namespace {

constexpr rule table[] = {
  {"no-leader", finding_level::critical, "a Raft group has no leader",
   "writes are unavailable", &find_leaderless, true},
  {"one-fault", finding_level::critical,
   "a voter is unreachable and all others are needed for a quorum",
   "the next failure stops all writes", &find_quorum_at_risk, true},
  {"voters-differ", finding_level::critical,
   "the Raft groups have different voters",
   "one group may tolerate fewer failures than the others",
   &find_differing_voters, true, nullptr, &has_differing_voters},
  {"link-down", finding_level::critical,
   "a running voter cannot connect to another",
   "the leader's failure may stop all writes", &find_failed_links, true,
   &has_failed_links},
  {"disk-stalled", finding_level::critical,
   "a sync of the log has not returned for 5 seconds",
   "the node does not count towards a majority", &find_stalled_disks, true,
   &has_stalled_disk},
  {"voter-lagging", finding_level::critical,
   "a voter has lacked a committed entry for 5 election timeouts",
   "the node does not count towards a majority", &find_lagging_voters, true,
   &is_lagging},
  {"earlier-cluster", finding_level::critical,
   "a node of an earlier cluster with the same voters is connected",
   "the voters may have lost their disks and started over",
   &find_earlier_clusters, true, &has_claimants},
  {"disk-full", finding_level::critical,
   "disk usage is above QUEEN_RAFT_DISK_HIGH_PCT", "pushes are rejected",
   &find_full_disks, true},
  {"certificate-expiring", finding_level::critical,
   "a certificate in use expires within 3 days, or has expired",
   "clients and peers will fail to connect", &find_certificates_expiring_now,
   true, &has_certificates},
  {"stalled", finding_level::critical,
   "a message has waited over 5 minutes or has just expired, and the group "
   "acks nothing",
   "that is longer than the leases and retries of most queues",
   &find_stalled_groups},
  {"upgrade-sdk", finding_level::critical,
   "a worker with an SDK before 0.12.0 was refused within the last minute",
   "it gets no messages", &find_refused_workers, false, nullptr,
   &has_refused_workers},
  {"queue-full", finding_level::critical,
   "a queue has reached its maxStoredBytes", "pushes to it are rejected",
   &find_full_queues},
  {"outbox-stopped", finding_level::critical,
   "no relay has reported for 30 seconds, or it cannot use the database",
   "nothing is published", &find_stopped_relays, false, nullptr, &has_outboxes},
  {"behind", finding_level::warning,
   "a group's oldest unconsumed message is over 15 minutes old",
   "a burst should have drained by then", &find_lagging_groups},
  {"partitions", finding_level::warning,
   "up to half of a group's partitions are over 5 minutes behind",
   "the totals hide a stuck partition", &find_partly_stalled_groups},
  {"jobs-failing", finding_level::warning,
   "a group has retried jobs for 5 minutes and completed none",
   "jobs in backoff are never late, however long a dependency is down",
   &find_failing_jobs, false, nullptr, &has_failing_jobs},
  {"expiring", finding_level::warning,
   "an unconsumed message has reached half of its queue's retention time",
   "retention will delete it unprocessed", &find_expiring_messages, false,
   nullptr, &has_expiring_messages},
  {"expired", finding_level::warning,
   "retention has deleted unconsumed messages in the last 3 days",
   "the group will never receive them", &find_expired_messages, false, nullptr,
   &has_expired_messages},
  {"dead-letters", finding_level::warning,
   "there are dead letters from the last 24 hours",
   "they must be replayed or purged", &find_new_dead_letters},
  {"unread", finding_level::warning,
   "a queue without consumer groups or fetches has messages over an hour old "
   "and is still "
   "growing",
   "it fills the disk", &find_unread},
  {"unread-jobs", finding_level::warning,
   "an unordered queue without consumer groups has only jobs over an hour old",
   "its worker has never started", &find_unread_jobs, false, nullptr,
   &has_unread_jobs},
  {"timers", finding_level::warning,
   "a timer is a minute overdue, or its message was rejected",
   "timers normally fire within a second", &find_timers},
  {"queue-filling", finding_level::warning,
   "a queue is at 80% of its maxStoredBytes",
   "there is still time to make room", &find_filling_queues},
  {"retention-off", finding_level::warning,
   "a queue has a retention time, but retentionEnabled is false",
   "that time deletes nothing", &find_retention_off, false, nullptr,
   &has_retention_off},
  {"workflow-blocked", finding_level::warning, "a workflow has blocked runs",
   "they need corrected code", &find_blocked_runs, false, nullptr,
   &has_workflows},
  {"workflow-stalled", finding_level::warning,
   "a run that has not ended has a dead letter",
   "it may never continue without that message", &find_stalled_runs, false,
   nullptr, &has_workflows},
  {"workflow-timer", finding_level::warning,
   "a run waits for a timer or a message that was deleted or skipped",
   "it would wait forever", &find_lost_timers, false, nullptr, &has_workflows},
  {"workflow-signal", finding_level::warning,
   "a run that has not ended has rejected an unknown signal, or a signal may "
   "have been lost with the loser of a race or with a branch that a restart "
   "dropped",
   "the sender is not notified", &find_unhandled_signals, false, nullptr,
   &has_workflows},
  {"workflow-failed", finding_level::warning,
   "runs have failed in the last 24 hours", "their work is unfinished",
   &find_failed_runs, false, nullptr, &has_workflows},
  {"workflow-retrying", finding_level::warning,
   "a function has been failing for 15 minutes",
   "with many attempts, its run neither fails nor continues",
   &find_retrying_runs, false, nullptr, &has_workflows},
  {"workflow-parked", finding_level::warning,
   "a run's functions have waited 5 minutes for a worker that is full, or "
   "whose checks for a termination are slow",
   "other functions may hang, or the worker may be overloaded",
   &find_parked_runs, false, nullptr, &has_workflows},
  {"workflow-schedule", finding_level::warning,
   "a schedule has skipped its latest run, or has lost its timer",
   "skipped runs are not made up for", &find_stopped_schedules, false, nullptr,
   &has_workflows},
  {"workflow-overdue", finding_level::warning,
   "a run's message has waited 5 minutes for a worker",
   "that is longer than a deployment takes", &find_unreported_overdue_runs,
   false, nullptr, &has_workflows},
  {"workflow-version", finding_level::warning,
   "a run has waited 5 minutes because every worker is too old for it",
   "a rolling deployment should have ended by then", &find_unsupported_runs,
   false, nullptr, &has_workflows},
  {"outbox-behind", finding_level::warning,
   "a row of an outbox has waited a minute",
   "rows are normally published within a second", &find_old_rows, false,
   nullptr, &has_outboxes},
  {"outbox-rejected", finding_level::warning, "an outbox has rejected rows",
   "they must be retried or deleted", &find_rejected_rows, false, nullptr,
   &has_outboxes},
  {"node-missing", finding_level::warning,
   "a node does not respond within 2 seconds, and neither no-leader nor "
   "one-fault covers it",
   "the cluster tolerates one failure less", &find_missing_nodes, true},
  {"format-level", finding_level::warning,
   "the cluster was upgraded, but its format level has not been raised",
   "the current SDKs and fixes need that level", &find_pending_raise, true,
   nullptr, &awaits_raise},
  {"disk-today", finding_level::warning,
   "at the growth rate of the last 6 hours, a disk reaches its limit within a "
   "day",
   "there is still time to free space", &find_disks_full_today, true},
  {"backup", finding_level::warning,
   "the last scheduled backup failed, or one is overdue by an hour",
   "a restore would lose more than planned", &find_overdue_backups, true,
   &has_backup_schedule},
  {"archive", finding_level::warning,
   "the archive is failing, a minute behind, without a shipped base, or had a "
   "gap within an hour",
   "a restore would lose more than planned", &find_archive_problems, true,
   &has_archive},
  {"certificate-soon", finding_level::warning,
   "a certificate in use expires within 14 days",
   "automatic renewal should have happened", &find_certificates_expiring_soon,
   true, &has_certificates},
  {"restored", finding_level::info,
   "the cluster was restored or recovered by force in the last 24 hours",
   "the latest schedules and flow policies may be gone", &find_recent_restore,
   false, nullptr, &was_restored_recently},
  {"queue-deleted", finding_level::info,
   "schedules or flow policies were deleted with their queue in the last 24 "
   "hours",
   "running programs do not declare them again", &find_deleted_declarations,
   false, nullptr, &has_deleted_declarations},
  {"paused", finding_level::info,
   "a paused group has messages over 5 minutes old",
   "it may have been forgotten", &find_paused},
  {"dead-letters-old", finding_level::info,
   "there are dead letters over 24 hours old", "they may have been forgotten",
   &find_old_dead_letters, false, nullptr, &has_old_dead_letters},
  {"workflow-failed-old", finding_level::info, "runs failed over 24 hours ago",
   "they can be retried only until their records expire", &find_old_failed_runs,
   false, nullptr, &has_workflows},
  {"idle-group", finding_level::info,
   "a group's messages have waited a week, and no node remembers a pop in that "
   "time",
   "it may block retention", &find_abandoned},
  {"disk-soon", finding_level::info,
   "at the growth rate of the last 6 hours, a disk reaches its limit within 14 "
   "days",
   "enlarging a disk takes time", &find_disks_full_soon, true},
  {"node-behind", finding_level::info,
   "a node is over 1,000 log entries behind", "it cannot take over immediately",
   &find_slow_nodes, true},
  {"restarts", finding_level::info, "actors have failed since the node started",
   "that is a bug in the broker", &find_restarts, true},
  {"no-tokens", finding_level::info,
   "the API listens on a non-loopback address without tokens",
   "any client can delete everything", &find_unauthenticated, true},
  {"manual-clock", finding_level::info, "QUEEN_CLOCK is manual",
   "that is meant for tests", &find_manual_clock, true},
};

} // namespace

std::string_view wire_name(finding_level level) {
  switch (level) {
  case finding_level::critical:
    return "now";
  case finding_level::warning:
    return "today";
  case finding_level::info:
    return "know";
  }
  return "";
}

std::span<const rule> rules() {
  return table;
}

std::vector<finding> evaluate(const facts& input) {
  std::vector<finding> out;
  for (auto& rule : table) {
    auto before = out.size();
    rule.find(input, out);
    for (auto i = before; i < out.size(); ++i) {
      out[i].rule = rule.name;
      out[i].level = rule.level;
      out[i].id = out[i].id.empty() ? std::string{rule.name}
                                    : std::string{rule.name} + "/" + out[i].id;
    }
  }
  // An unknown start time sorts as the oldest.
  std::stable_sort(out.begin(), out.end(), [](auto& a, auto& b) {
    return std::tuple{a.level, b.count, a.since} <
           std::tuple{b.level, a.count, b.since};
  });
  return out;
}

} // namespace queen::actors::diagnostics
