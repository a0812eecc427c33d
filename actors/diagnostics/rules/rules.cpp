#include "actors/diagnostics/rules/rules.hpp"

#include "actors/diagnostics/rules/outbox_rules.hpp"
#include "actors/diagnostics/rules/queue_size.hpp"
#include "actors/diagnostics/rules/wording.hpp"
#include "actors/diagnostics/rules/workflow_rules.hpp"
#include "actors/protocol/events.hpp"

#include <algorithm>
#include <tuple>

#include <fmt/format.h>

namespace queen::actors::diagnostics {

using namespace domain;

namespace {

constexpr time_us second = 1'000'000, minute = 60 * second, day = 1440 * minute;
// The lag up to which a learner can be promoted.
constexpr uint64_t node_lag_max = 1000;

using events::pluralize;

/// `2026-07-30 11:02:44 UTC`
std::string format_time(time_us time) {
  auto text = to_iso(time).substr(0, 19);
  text[10] = ' ';
  return text + " UTC";
}

action view_group(const group_facts& group) {
  return {"View the consumer group", "GET",
          "/api/v1/consumer-groups/" + path_segment(group.group) +
            (group.partitions > 1000 ? "?limit=1000" : "")};
}

finding group_finding(const group_facts& group, std::string title) {
  finding out;
  out.id = group.queue + "/" + group.group;
  out.queue = group.queue;
  out.group = group.group;
  out.count = group.pending;
  out.since = group.oldest;
  out.title = group.queue + ": " + std::move(title);
  out.actions = {view_group(group)};
  return out;
}

uint64_t held_by(const group_facts& group, hold_reason reason) {
  auto found = group.held.find(reason);
  return found == group.held.end() ? 0 : found->second;
}

uint64_t examined(const group_facts& group) {
  uint64_t out = 0;
  for (auto& [reason, count] : group.held)
    out += count;
  return out;
}

/// Whether queue options or the group's filter explain every examined delay.
bool held_by_options(const group_facts& group) {
  auto held = held_by(group, hold_reason::delayed) +
              held_by(group, hold_reason::window) +
              held_by(group, hold_reason::filtered);
  return held > 0 && held == examined(group);
}

/// Returns the most frequent error signature.
std::string_view most_common(const std::map<std::string, uint64_t>& errors) {
  auto top =
    std::max_element(errors.begin(), errors.end(),
                     [](auto& a, auto& b) { return a.second < b.second; });
  return top == errors.end() ? std::string_view{} : top->first;
}

enum class group_state : uint8_t {
  healthy,
  stalled,
  abandoned,
  partly_stalled,
  behind
};

/// A consumer group has exactly one state, so it gets at most one finding.
group_state state_of(const group_facts& group, time_us now) {
  if (group.paused || group.late == 0 || held_by_options(group))
    return group_state::healthy;
  const auto by_age = now - group.oldest > 15 * minute ? group_state::behind
                                                       : group_state::healthy;
  if (group.limit)
    return by_age;
  // Any pop would have received these messages.
  bool unclaimed = group.late == group.behind && group.redelivered == 0 &&
                   held_by(group, hold_reason::ready) == examined(group);
  if (unclaimed && now - group.oldest >= 7 * day)
    return group_state::abandoned;
  // In an unordered queue, each new message is a partition that is not late.
  bool all_late = group.unordered || group.late == group.behind;
  if (group.recent ? all_late && group.recent->acked == 0 : unclaimed)
    return group_state::stalled;
  if (group.unordered)
    return by_age;
  if (group.late * 2 <= group.partitions)
    return group_state::partly_stalled;
  // No consumer is making progress on any of these partitions.
  auto stuck = held_by(group, hold_reason::ready) +
               held_by(group, hold_reason::retry_delay);
  if (!group.recent && group.late == group.behind &&
      (stuck == examined(group) || group.redelivered == examined(group)))
    return group_state::stalled;
  return by_age;
}

std::string explain_limit(const group_facts& group, const limit_facts& limit) {
  auto out = fmt::format(
    "The {} limit of {} holds messages back.",
    limit.reason == hold_reason::rate_limit ? "rate" : "concurrency",
    limit.key ? "key \"" + *limit.key + "\"" : "the group's flow policy");
  if (group.recent && group.recent->acked == 0)
    out += " No message was acked in the last 5 minutes.";
  return out;
}

template <group_state State>
void find_groups(const facts& input, std::vector<finding>& out) {
  if (input.is_leaderless())
    return;
  for (auto& consumer : input.groups) {
    if (state_of(consumer, input.now) != State)
      continue;
    auto title = group_label(consumer.group);
    if (State == group_state::stalled)
      title += " is stalled";
    else if (State == group_state::behind)
      title +=
        fmt::format(" is {} behind", format_age(consumer.oldest, input.now));
    else
      title = fmt::format("{} of {} {} stalled",
                          pluralize(consumer.late, "partition"), title,
                          consumer.late == 1 ? "is" : "are");
    auto alert = group_finding(consumer, std::move(title));
    alert.explanation = explain_lag(consumer);
    if (consumer.recent && consumer.recent->last_ack != 0 &&
        State == group_state::stalled)
      alert.since = consumer.recent->last_ack;
    if (consumer.limit)
      alert.actions.push_back({"View the flow policy", "GET",
                               "/api/v1/consumer-groups/" +
                                 path_segment(consumer.group) + "/queues/" +
                                 path_segment(consumer.queue) + "/flow"});
    if (State == group_state::partly_stalled) {
      alert.partition = consumer.oldest_partition;
      alert.actions = {{"List lagging partitions", "GET",
                        "/api/v1/consumer-groups/lagging?minLagSeconds=300"}};
    }
    out.push_back(std::move(alert));
  }
}

void find_paused(const facts& input, std::vector<finding>& out) {
  for (auto& consumer : input.groups) {
    if (!consumer.paused || consumer.late == 0)
      continue;
    auto alert =
      group_finding(consumer, group_label(consumer.group) + " is paused");
    alert.explanation = pluralize(consumer.pending, "message") +
                        (consumer.pending == 1 ? " is" : " are") +
                        " waiting for it to be resumed.";
    alert.actions = {{"Resume", "POST",
                      "/api/v1/consumer-groups/" +
                        path_segment(consumer.group) + "/queues/" +
                        path_segment(consumer.queue) + "/pause",
                      R"({"paused":false})"}};
    out.push_back(std::move(alert));
  }
}

void find_abandoned(const facts& input, std::vector<finding>& out) {
  for (auto& consumer : input.groups) {
    if (state_of(consumer, input.now) != group_state::abandoned)
      continue;
    auto alert = group_finding(consumer, group_label(consumer.group) +
                                           " appears to be unused");
    alert.explanation =
      "The oldest unconsumed message is " +
      format_age(consumer.oldest, input.now) + " old" +
      (consumer.blocks_retention ? ", and the group blocks retention"
                                 : std::string{}) +
      ". Delete the group if it is no longer needed. Otherwise start its "
      "workers: after a deletion they could process old messages again.";
    // Without its cursors, a workflow would handle old messages again.
    if (consumer.group != "workflow" || !consumer.queue.starts_with("wf."))
      alert.actions.push_back({"Delete the consumer group", "DELETE",
                               "/api/v1/consumer-groups/" +
                                 path_segment(consumer.group) + "/queues/" +
                                 path_segment(consumer.queue)});
    out.push_back(std::move(alert));
  }
}

/// Skips workflows whose consumer group has a finding with the same cause.
void find_unreported_overdue_runs(const facts& input,
                                  std::vector<finding>& out) {
  if (input.is_leaderless())
    return;
  std::vector<finding> overdue;
  find_overdue_runs(input, overdue);
  for (auto& alert : overdue) {
    const auto is_reported = [&](const group_facts& group) {
      const auto state = state_of(group, input.now);
      return group.queue == alert.queue && group.group == "workflow" &&
             state != group_state::healthy && state != group_state::abandoned;
    };
    if (std::none_of(input.groups.begin(), input.groups.end(), is_reported))
      out.push_back(std::move(alert));
  }
}

/// Other groups have processed these messages, and must not get them again.
std::vector<action> dead_letter_actions(const dead_letter_facts& letters) {
  return {{"View the dead letters", "GET",
           "/api/v1/dlq?queue=" + path_segment(letters.queue) +
             "&consumerGroup=" + path_segment(letters.group)},
          {"Preview a replay", "POST", "/api/v1/dlq/replay",
           fmt::format(R"({{"queue":{},"consumerGroup":{},"signature":{},)"
                       R"("deliverTo":"group","dryRun":true}})",
                       json_string(letters.queue), json_string(letters.group),
                       json_string(letters.error))}};
}

bool has_old_dead_letters(const facts& input) {
  return !input.old_dead_letters.empty();
}

template <bool IsOld>
void find_dead_letters(const facts& input, std::vector<finding>& out) {
  for (auto& letters : IsOld ? input.old_dead_letters : input.dead_letters) {
    finding alert;
    alert.id = letters.queue + "/" + letters.group + "/" + letters.error;
    alert.queue = letters.queue;
    alert.group = letters.group;
    alert.count = letters.count;
    alert.since = letters.first;
    alert.title =
      letters.queue + (IsOld ? ": at least " : ": ") +
      pluralize(letters.count, IsOld ? "old dead letter" : "new dead letter") +
      " from " + group_label(letters.group);
    alert.explanation =
      fmt::format("{} Last failure: {}.",
                  letters.error.empty() ? "The acks had no error text."
                                        : "Error: \"" + letters.error + "\".",
                  input.now - letters.last < minute
                    ? "just now"
                    : format_age(letters.last, input.now) + " ago");
    // A signature hides numbers, such as an HTTP status.
    if (!letters.last_error.empty() && letters.last_error != letters.error)
      alert.explanation +=
        " Its error was " + json_string(letters.last_error) + ".";
    if (letters.error == "delivery limit")
      alert.explanation +=
        " Their leases expired deliveryLimit times without an ack: the "
        "messages crash or hang their consumer, or need a longer lease.";
    if (letters.queue.starts_with("wf.") &&
        letters.error.find("unknown signal ") != std::string::npos)
      alert.explanation +=
        " A replay helps only once the code declares the signal. If its name "
        "was a mistake, delete the dead letter.";
    alert.actions = dead_letter_actions(letters);
    out.push_back(std::move(alert));
  }
}

finding unread_finding(const unread_facts& queue, time_us now,
                       const char* title) {
  finding alert;
  alert.id = queue.queue;
  alert.queue = queue.queue;
  alert.count = queue.messages;
  alert.since = queue.oldest;
  alert.title = queue.queue + ": " + title;
  alert.explanation = pluralize(queue.messages, "message") +
                      "; the oldest is " + format_age(queue.oldest, now) +
                      " old.";
  alert.actions = {{"View the queue", "GET",
                    "/api/v1/resources/queues/" + path_segment(queue.queue)}};
  return alert;
}

void find_unread(const facts& input, std::vector<finding>& out) {
  for (auto& queue : input.unread)
    if (!queue.fetched)
      out.push_back(unread_finding(
        queue, input.now, "the queue is growing and has no consumers"));
}

bool has_unread_jobs(const facts& input) {
  return !input.unread_jobs.empty();
}

void find_unread_jobs(const facts& input, std::vector<finding>& out) {
  for (auto& queue : input.unread_jobs) {
    auto alert =
      unread_finding(queue, input.now, "jobs are waiting for a first worker");
    alert.explanation += " Start a worker on this queue, or cancel the jobs.";
    out.push_back(std::move(alert));
  }
}

void find_timers(const facts& input, std::vector<finding>& out) {
  for (auto& timers : input.timers) {
    if (is_reported_full(input, timers.queue))
      continue; // that finding includes the timers
    finding alert;
    alert.id = timers.queue;
    alert.queue = timers.queue;
    alert.count = std::max(timers.overdue, timers.rejected);
    alert.since = timers.due;
    alert.title = timers.queue + ": " + pluralize(alert.count, "timer") +
                  (alert.count == 1 ? " is not firing" : " are not firing");
    alert.explanation = timers.error.empty()
                          ? "Overdue since " + format_time(timers.due) + "."
                          : "Last error: \"" + timers.error + "\".";
    alert.actions = {{"View the timers", "GET",
                      "/api/v1/timers/" + path_segment(timers.queue)}};
    out.push_back(std::move(alert));
  }
}

// -- cluster rules ------------------------------------------------------------

action view_members() {
  return {"View the cluster members", "GET", "/api/v1/raft/members"};
}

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
    return; // all Raft groups have the same members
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

void find_full_disks(const facts& input, std::vector<finding>& out) {
  for (auto& node : input.nodes)
    if (node.rejects_writes)
      add_disk(node, "disk limit reached", "Free space or enlarge the disk.",
               out);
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

void find_unauthenticated(const facts& input, std::vector<finding>& out) {
  if (!input.unauthenticated)
    return;
  finding alert;
  alert.title = "Authentication is off";
  alert.explanation =
    "The API listens on a non-loopback address and JWT_ENABLED is not set, so "
    "any client that can reach it has full access.";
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

constexpr rule table[] = {
  {"no-leader", finding_level::critical, "a Raft group has no leader",
   "writes are unavailable", &find_leaderless, true},
  {"one-fault", finding_level::critical,
   "a voter is unreachable and all others are needed for a quorum",
   "the next failure stops all writes", &find_quorum_at_risk, true},
  {"disk-full", finding_level::critical,
   "disk usage is above QUEEN_RAFT_DISK_HIGH_PCT", "pushes are rejected",
   &find_full_disks, true},
  {"certificate-expiring", finding_level::critical,
   "a certificate in use expires within 3 days, or has expired",
   "clients and peers will fail to connect", &find_expiring_certificates<0, 3>,
   true, &has_certificates},
  {"stalled", finding_level::critical,
   "every partition with lag is over 5 minutes behind, and the group acks "
   "nothing",
   "that is longer than the leases and retries of most queues",
   &find_groups<group_state::stalled>},
  {"queue-full", finding_level::critical,
   "a queue has reached its maxStoredBytes", "pushes to it are rejected",
   &find_full_queues},
  {"outbox-stopped", finding_level::critical,
   "no relay has reported for 30 seconds, or it cannot use the database",
   "nothing is published", &find_stopped_relays, false, nullptr, &has_outboxes},
  {"behind", finding_level::warning,
   "a group's oldest unconsumed message is over 15 minutes old",
   "a burst should have drained by then", &find_groups<group_state::behind>},
  {"partitions", finding_level::warning,
   "up to half of a group's partitions are over 5 minutes behind",
   "the totals hide a stuck partition",
   &find_groups<group_state::partly_stalled>},
  {"dead-letters", finding_level::warning,
   "there are dead letters from the last 24 hours",
   "they must be replayed or purged", &find_dead_letters<false>},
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
  {"workflow-blocked", finding_level::warning, "a workflow has blocked runs",
   "they need corrected code", &find_blocked_runs, false, nullptr,
   &has_workflows},
  {"workflow-stalled", finding_level::warning,
   "a run that has not ended has a dead letter",
   "it may never continue without that message", &find_stalled_runs, false,
   nullptr, &has_workflows},
  {"workflow-timer", finding_level::warning,
   "a run waits for a timer that was deleted", "it would wait forever",
   &find_lost_timers, false, nullptr, &has_workflows},
  {"workflow-signal", finding_level::warning,
   "a run that has not ended has rejected an unknown signal",
   "the sender is not notified", &find_unknown_signals, false, nullptr,
   &has_workflows},
  {"workflow-failed", finding_level::warning,
   "runs have failed in the last 24 hours", "their work is unfinished",
   &find_failed_runs, false, nullptr, &has_workflows},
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
   "a node does not respond within 2 seconds",
   "the cluster tolerates one failure less", &find_missing_nodes, true},
  {"disk-today", finding_level::warning,
   "at the growth rate of the last 6 hours, a disk reaches its limit within a "
   "day",
   "there is still time to free space", &find_filling_disks<0, 1>, true},
  {"backup", finding_level::warning,
   "the last scheduled backup failed, or one is overdue by an hour",
   "a restore would lose more than planned", &find_overdue_backups, true,
   &has_backup_schedule},
  {"archive", finding_level::warning,
   "the archive is failing, a minute behind, or had a gap within an hour",
   "a restore would lose more than planned", &find_archive_problems, true,
   &has_archive},
  {"certificate-soon", finding_level::warning,
   "a certificate in use expires within 14 days",
   "automatic renewal should have happened", &find_expiring_certificates<3, 14>,
   true, &has_certificates},
  {"paused", finding_level::info,
   "a paused group has messages over 5 minutes old",
   "it may have been forgotten", &find_paused},
  {"dead-letters-old", finding_level::info,
   "there are dead letters over 24 hours old", "they may have been forgotten",
   &find_dead_letters<true>, false, nullptr, &has_old_dead_letters},
  {"workflow-failed-old", finding_level::info, "runs failed over 24 hours ago",
   "they can be retried only until their records expire", &find_old_failed_runs,
   false, nullptr, &has_workflows},
  {"idle-group", finding_level::info,
   "a group has not popped its pending messages for a week",
   "it may block retention", &find_abandoned},
  {"disk-soon", finding_level::info,
   "at the growth rate of the last 6 hours, a disk reaches its limit within 14 "
   "days",
   "enlarging a disk takes time", &find_filling_disks<1, 14>, true},
  {"node-behind", finding_level::info,
   "a node is over 1,000 log entries behind", "it cannot take over immediately",
   &find_slow_nodes, true},
  {"restarts", finding_level::info, "actors have failed since the node started",
   "that is a bug in the broker", &find_restarts, true},
  {"no-tokens", finding_level::info,
   "JWT_ENABLED is not set and the API listens on a non-loopback address",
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

std::string explain_lag(const group_facts& group) {
  if (group.limit)
    return explain_limit(group, *group.limit);
  auto leased = held_by(group, hold_reason::leased);
  auto error = most_common(group.errors);
  auto& recent = group.recent;
  bool polling = recent ? recent->pops > 0 : leased + group.redelivered > 0;
  if (!polling)
    return recent && recent->last_pop != 0
             ? "No consumer has popped since " + format_time(recent->last_pop) +
                 "."
             : "No consumer is popping messages.";
  // One partition can fail again and again while all others are acked.
  const bool in_retry_loop =
    !error.empty() && 2 * group.redelivered > examined(group);
  bool failing =
    in_retry_loop || (recent ? recent->failed > recent->acked : !error.empty());
  if (failing)
    return error.empty()
             ? "Consumers are failing messages without an error text."
             : "Consumers are failing messages: \"" + std::string{error} +
                 "\".";
  if (recent ? recent->acked == 0 : group.redelivered > 0)
    return "Consumers pop messages but do not ack them" +
           (leased > 0
              ? "; the last lease expires at " + format_time(group.held_until)
              : std::string{}) +
           ".";
  if (held_by_options(group))
    return "A queue option delays the messages until " +
           format_time(group.held_until) + ".";
  std::string deficit;
  if (recent && recent->pushed_per_s >= recent->acked_per_s + 0.05)
    deficit =
      fmt::format(" by {:.1f}/s", recent->pushed_per_s - recent->acked_per_s);
  return "Consumers are too slow" + deficit + ". " +
         (group.behind > 1
            ? "Up to " + std::to_string(group.behind) + " can work in parallel."
            : "One partition holds the whole backlog, so more consumers will "
              "not help.");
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
