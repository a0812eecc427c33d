#include "actors/diagnostics/rules/queue_rules.hpp"

#include "actors/diagnostics/rules/queue_size.hpp"
#include "actors/diagnostics/rules/wording.hpp"
#include "actors/diagnostics/rules/workflow_rules.hpp"
#include "actors/protocol/events.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace queen::actors::diagnostics {

using namespace domain;

namespace {

using events::pluralize;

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

/// A low rate explains a period without acks, but a concurrency limit does not.
bool hangs_at_limit(const group_facts& group) {
  return group.limit && group.limit->reason == hold_reason::concurrency_limit &&
         group.recent && group.recent->acked == 0;
}

/// Whether the group makes no progress. Partitions that are not late prove
/// none, because producers keep adding them during an outage.
bool is_stalled(const group_facts& group, bool is_active) {
  if (group.recent)
    return group.recent->acked == 0;
  // Any pop would have received these messages.
  return !is_active && held_by(group, hold_reason::ready) == examined(group);
}

/// Whether no consumer is making progress on any examined partition.
bool are_all_stuck(const group_facts& group, bool is_active) {
  // An active worker holds no lease between an ack and its next pop.
  const auto stuck = held_by(group, hold_reason::retry_delay) +
                     (is_active ? 0 : held_by(group, hold_reason::ready));
  return stuck == examined(group) || group.redelivered == examined(group);
}

bool is_expiring(const group_facts& group, time_us now) {
  return group.max_age_us != 0 && group.oldest != 0 &&
         now - group.oldest >= group.max_age_us / 2;
}

/// Retention can delete every message before it is late.
bool loses_all_messages(const group_facts& group, time_us now) {
  return group.late == 0 && !group.has_flow_policy && is_expiring(group, now) &&
         now - group.expired_at < 5 * minute && group.recent &&
         group.recent->acked == 0;
}

/// A consumer group has exactly one state, so it gets at most one finding.
group_state state_of(const group_facts& group, time_us now) {
  if (!group.paused && loses_all_messages(group, now))
    return group_state::stalled;
  if (group.paused || group.late == 0 || held_by_options(group))
    return group_state::healthy;
  const auto by_age = now - group.oldest > 15 * minute ? group_state::behind
                                                       : group_state::healthy;
  const bool is_active = group.was_active_since(now - 5 * minute);
  if (group.limit)
    return hangs_at_limit(group) ||
               (group.limit->is_partial && is_stalled(group, is_active))
             ? group_state::stalled
             : by_age;
  const bool unclaimed = group.late == group.behind && group.redelivered == 0 &&
                         held_by(group, hold_reason::ready) == examined(group);
  if (unclaimed && now - group.oldest >= 7 * day &&
      now - group.subscribed_at >= 7 * day &&
      !group.may_have_popped_this_week &&
      !group.was_active_since(now - 7 * day))
    return group_state::abandoned;
  if (is_stalled(group, is_active))
    return group_state::stalled;
  if (group.unordered)
    return by_age;
  if (group.late * 2 <= group.partitions)
    return group_state::partly_stalled;
  if (!group.recent && group.late == group.behind &&
      are_all_stuck(group, is_active))
    return group_state::stalled;
  return by_age;
}

std::string explain_limit(const group_facts& group, const limit_facts& limit) {
  auto out = fmt::format(
    "The {} limit of {} holds messages back.",
    limit.reason == hold_reason::rate_limit ? "rate" : "concurrency",
    limit.key ? "key \"" + *limit.key + "\"" : "the group's flow policy");
  if (group.recent && group.recent->acked == 0 && !group.recent->is_partial)
    out += " No message was acked in the last 5 minutes.";
  return out;
}

/// Failed attempts use up a limit too. At a low rate, the last one can be older
/// than the recent history.
std::string explain_failures_at_limit(const group_facts& group) {
  const auto& recent = group.recent;
  if (recent && recent->acked > 0 && recent->failed <= recent->acked)
    return {};
  const std::string error{
    most_common(group.errors.empty() ? group.retry_errors : group.errors)};
  if (error.empty() && (!recent || recent->failed == 0))
    return {};
  return " Consumers are failing messages" +
         (error.empty() ? std::string{} : ": " + json_string(error)) +
         ". Fix that before you raise the limit.";
}

std::string explain_missing_consumers(const group_facts& group) {
  auto out = group.recent && group.recent->last_pop != 0
               ? "No consumer has popped since " +
                   format_time(group.recent->last_pop) + "."
               : "No consumer is popping messages.";
  if (!group.newer_group.empty())
    out += " The group " + json_string(group.newer_group) +
           " subscribed at about that time. If this group was renamed, check "
           "where the new one started, because it may have repeated or skipped "
           "messages.";
  return out;
}

/// Empty unless the oldest message is leased.
std::string explain_holder(const group_facts& group) {
  if (!group.oldest_holder)
    return {};
  return fmt::format(
    " {} holds the oldest message, in partition {}. If that does not "
    "change, its handler hangs: check what it waits for, such as a database "
    "lock.",
    group.oldest_holder->empty()
      ? "A worker"
      : "The worker " + json_string(*group.oldest_holder),
    json_string(group.oldest_partition));
}

std::string explain_failing_partition(const group_facts& group) {
  if (!group.failing)
    return {};
  const auto& [name, error, attempts] = *group.failing;
  return fmt::format(
    " Partition {} waits for a message that failed {} ({}). Fix the cause, or "
    "dead-letter the message with \"queenctl ack --dlq\".",
    json_string(name),
    error.empty() ? "without an error text" : "with " + json_string(error),
    pluralize(attempts, "attempt"));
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
    // Without a history, the rows alone would suggest missing consumers.
    const bool is_between_pops =
      !consumer.recent && !consumer.limit && consumer.redelivered == 0 &&
      held_by(consumer, hold_reason::ready) == examined(consumer) &&
      consumer.was_active_since(input.now - 5 * minute);
    alert.explanation =
      (is_between_pops ? "Consumers are active, but have not caught up."
                       : explain_lag(consumer)) +
      explain_holder(consumer) + explain_failing_partition(consumer);
    if (consumer.recent && consumer.recent->last_ack != 0 &&
        State == group_state::stalled)
      alert.since = consumer.recent->last_ack;
    if (consumer.limit)
      alert.actions.push_back({"View the flow policy", "GET",
                               "/api/v1/consumer-groups/" +
                                 path_segment(consumer.group) + "/queues/" +
                                 path_segment(consumer.queue) + "/flow"});
    if (State == group_state::partly_stalled) {
      alert.partition =
        consumer.failing ? consumer.failing->name : consumer.oldest_partition;
      alert.actions = {{"List lagging partitions", "GET",
                        "/api/v1/consumer-groups/lagging?minLagSeconds=300"}};
    }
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

std::string explain_expiry(time_us deleted_at) {
  return fmt::format(
    "Retention deletes the oldest one at {}, consumed or not. Start or add "
    "workers, or raise retentionSeconds or maxWaitTimeSeconds.",
    format_time(deleted_at));
}

} // namespace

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

bool has_failing_jobs(const facts& input) {
  return std::ranges::any_of(input.groups,
                             [](auto& group) { return group.failing_us > 0; });
}

void find_failing_jobs(const facts& input, std::vector<finding>& out) {
  if (input.is_leaderless())
    return;
  for (auto& consumer : input.groups) {
    if (consumer.failing_us < 5 * minute || consumer.paused ||
        (consumer.recent && consumer.recent->acked > 0) ||
        state_of(consumer, input.now) != group_state::healthy)
      continue;
    const auto since = input.now - consumer.failing_us;
    auto alert = group_finding(consumer, group_label(consumer.group) +
                                           " has completed no job for " +
                                           format_age(since, input.now));
    alert.since = since;
    const std::string error{most_common(consumer.retry_errors)};
    alert.explanation = fmt::format(
      "Its jobs are being retried {}. Once the cause is gone, they complete at "
      "their next attempt; \"queenctl job retry\" with --all ends their "
      "backoff.",
      error.empty() ? "without an error text"
                    : "after the error " + json_string(error));
    if (held_by(consumer, hold_reason::ready) > 0 && !consumer.limit)
      alert.explanation +=
        " Some have been due for 5 minutes, so check that the workers run.";
    alert.actions = {
      {"List the retrying jobs", "GET",
       "/api/v1/jobs/" + path_segment(consumer.queue) +
         "?status=retrying&consumerGroup=" + path_segment(consumer.group)}};
    out.push_back(std::move(alert));
  }
}

bool has_expiring_messages(const facts& input) {
  return !input.unread_expiring.empty() ||
         std::ranges::any_of(input.groups, [&](auto& group) {
           return is_expiring(group, input.now);
         });
}

void find_expiring_messages(const facts& input, std::vector<finding>& out) {
  for (auto& consumer : input.groups) {
    if (!is_expiring(consumer, input.now))
      continue;
    auto alert =
      group_finding(consumer, "messages may expire before " +
                                group_label(consumer.group) + " consumes them");
    alert.explanation = explain_expiry(consumer.oldest + consumer.max_age_us);
    out.push_back(std::move(alert));
  }
  for (auto& queue : input.unread_expiring) {
    auto alert = unread_finding(
      queue, input.now, "messages may expire before a first worker starts");
    alert.explanation += " " + explain_expiry(queue.oldest + queue.max_age_us);
    if (queue.fetched)
      alert.explanation += " Clients read this queue by offset, but the broker "
                           "does not know which messages they have processed.";
    out.push_back(std::move(alert));
  }
}

bool has_expired_messages(const facts& input) {
  return !input.expiries.empty();
}

void find_expired_messages(const facts& input, std::vector<finding>& out) {
  for (const auto& expiry : input.expiries) {
    auto& alert = out.emplace_back();
    alert.id = expiry.queue + "/" + expiry.group;
    alert.queue = expiry.queue;
    alert.group = expiry.group;
    alert.title = expiry.queue + ": retention deleted messages before " +
                  group_label(expiry.group) + " consumed them";
    alert.explanation =
      "This last happened at " + format_time(expiry.last) +
      (expiry.is_former
         ? ". The group read a deleted queue of this name and has not popped "
           "this one, so retention does not wait for it. Start its workers, "
           "and push the messages again if it needs them. If the group is "
           "retired, pop once in its name and then delete it."
         : ". Push the messages again if you need them, but check first: a "
           "worker that held one under a lease, or a client that reads by "
           "offset, may have processed it. To prevent further losses, start or "
           "add workers, or raise retentionSeconds or maxWaitTimeSeconds. This "
           "alert ends 3 days after the last loss.");
    alert.actions = {
      {"View the queue", "GET",
       "/api/v1/resources/queues/" + path_segment(expiry.queue)}};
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
      "workers: after a deletion they could process old messages again" +
      (consumer.blocks_retention
         ? ", and retention deletes the backlog once the other groups have "
           "consumed it."
         : ".");
    auto path = "/api/v1/consumer-groups/" + path_segment(consumer.group);
    if (consumer.subscribes_by_labels)
      alert.explanation +=
        " The group subscribes by labels, so it can only be deleted for all "
        "queues at once. A deletion for one queue would only reset its "
        "cursors.";
    else
      path += "/queues/" + path_segment(consumer.queue);
    // Without its cursors, a workflow would handle old messages again.
    const bool is_workflow =
      consumer.group == "workflow" && consumer.queue.starts_with("wf.");
    if (!is_workflow &&
        !(consumer.subscribes_by_labels && consumer.reads_other_queues))
      alert.actions.push_back({"Delete the consumer group", "DELETE", path});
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
                          ? "Overdue since " + format_time(timers.due) +
                              ". Check whether the leader runs with "
                              "QUEEN_TIMER_HOLD, which stops all timers."
                          : "Last error: \"" + timers.error + "\".";
    alert.actions = {{"View the timers", "GET",
                      "/api/v1/timers/" + path_segment(timers.queue)}};
    out.push_back(std::move(alert));
  }
}

std::string explain_lag(const group_facts& group) {
  if (group.limit && !group.limit->is_partial)
    return explain_limit(group, *group.limit) +
           explain_failures_at_limit(group);
  if (group.limit) {
    auto unlimited = group;
    unlimited.limit.reset();
    return explain_limit(group, *group.limit) +
           " Messages of other keys are waiting too. " + explain_lag(unlimited);
  }
  auto leased = held_by(group, hold_reason::leased);
  auto error = most_common(group.errors);
  auto& recent = group.recent;
  if (recent && recent->is_partial && recent->acked == 0 && recent->failed == 0)
    return "No ack was seen in the last 5 minutes, but the statistics are "
           "incomplete.";
  // A worker whose handlers all hang renews its leases, but does not pop.
  const bool polling =
    group.oldest_holder || group.completed_at != 0 ||
    (recent ? recent->pops + recent->acked + recent->failed > 0
            : leased + group.redelivered > 0);
  if (!polling)
    return explain_missing_consumers(group);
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
  if (!recent && held_by(group, hold_reason::ready) == examined(group))
    return "No consumer has taken the messages since their last delivery: the "
           "consumers are down, or crash on them.";
  if (recent ? recent->acked == 0 : group.redelivered > 0)
    return "Consumers pop messages but do not ack them" +
           (leased > 0
              ? "; the last lease expires at " + format_time(group.held_until)
              : std::string{}) +
           ".";
  if (held_by_options(group))
    return "A queue option delays the messages until " +
           format_time(group.held_until) + ".";
  if (!recent && group.oldest_holder)
    return "Consumers are slow or hung.";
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

void find_stalled_groups(const facts& input, std::vector<finding>& out) {
  find_groups<group_state::stalled>(input, out);
}

void find_lagging_groups(const facts& input, std::vector<finding>& out) {
  find_groups<group_state::behind>(input, out);
}

void find_partly_stalled_groups(const facts& input, std::vector<finding>& out) {
  find_groups<group_state::partly_stalled>(input, out);
}

bool has_deleted_declarations(const facts& input) {
  return !input.deletions.empty();
}

void find_deleted_declarations(const facts& input, std::vector<finding>& out) {
  auto list = [](std::string text, const std::vector<std::string>& names) {
    constexpr size_t listed_max = 10;
    if (names.empty())
      return std::string{};
    for (size_t i = 0; i < std::min(names.size(), listed_max); ++i)
      text.append(i == 0 ? " \"" : ", \"").append(names[i]).append("\"");
    return text + (names.size() > listed_max ? " and more. " : ". ");
  };
  for (const auto& deleted : input.deletions) {
    auto& alert = out.emplace_back();
    alert.id = alert.queue = deleted.queue;
    alert.since = std::min(deleted.deleted_at, input.now);
    alert.count = deleted.schedules.size() + deleted.flow_groups.size();
    alert.title = deleted.queue + ": schedules or flow policies " +
                  (alert.count > 0 ? "were" : "may have been") +
                  " deleted with the queue";
    alert.explanation =
      list("These schedules are gone:", deleted.schedules) +
      list("These groups have lost their flow policy:", deleted.flow_groups);
    if (deleted.is_partial)
      alert.explanation +=
        "The queue had too many timers or flow policies to list every loss. ";
    alert.explanation +=
      "If you still need the queue, restart the programs that declare its "
      "schedules and flow policies. This alert ends at the latest 24 hours "
      "after the deletion.";
  }
}

} // namespace queen::actors::diagnostics
