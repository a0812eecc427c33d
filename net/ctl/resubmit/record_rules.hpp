// What a resubmission does with each kind of record in the history. A record is
// left out only if this table says why that is harmless. Pure.

#pragma once

#include "net/ctl/resubmit/planner.hpp"

#include <algorithm>

namespace queen::ctl::resubmit {

/// Whether the planner handles this member of a line of the history.
inline bool is_known_member(std::string_view name) {
  constexpr std::string_view known[] = {
    "cluster", "group", "entry",  "at",     "tenant", "who",          "acked",
    "failed",  "keys",  "pushed", "timers", "events", "subscriptions"};
  return std::ranges::contains(known, name);
}

enum class event_treatment : uint8_t {
  ignore,
  report,
  /// Unless a reported seek caused it, or the group could not get the messages.
  report_unless_seek,
  cancel_job,
  configure,
  change_filter
};

struct event_rule {
  std::string_view kind;
  event_treatment treatment = event_treatment::report;
  std::string_view reason = {};
};

inline event_rule rule_of(const change& event) {
  using enum event_treatment;
  constexpr event_rule rules[] = {
    // These describe the old cluster's processes, and change no data.
    {"elected", ignore},
    {"booted", ignore},
    {"restarted", ignore},
    {"repaired", ignore},
    {"cancelled", cancel_job},
    {"configured", configure},
    {"encryption", ignore}, // The planner notes it for every tenant.
    {"cursor", report_unless_seek,
     "these messages were acked without a lease or skipped, and will be "
     "delivered again; if an operator had given up on them, ack them again "
     "before you start workers"},
    {"retried", report_unless_seek,
     "an operator ended this delay; end it again if the message still waits"},
    {"moved", report,
     "this seek is undone, with any group that it created; seek again, but "
     "note that resubmitted messages have new times and offsets"},
    {"fired", report,
     "a client fired this timer; fire it again only if a step had set it and "
     "it does not recur, after that step"}};
  const auto kind = event["kind"].string();
  // A filter applies only to later messages, so its change cannot wait.
  if (kind == "subscribed" && !event["after"]["where"].is_absent())
    return {"subscribed", change_filter,
            "this filter change is repeated, and also applies to all that "
            "steps and timers push again; if it was part of the mistake, "
            "change the filter back and seek the group"};
  // Repeated now, a deletion would also remove what followed it.
  if (kind == "deleted" && event["consumerGroup"].is_null())
    return {"deleted", report,
            "this deletion is undone, and deleting the queue again would also "
            "destroy the messages and timers that followed it; if it was "
            "deliberate, seek each group past the earlier messages, and cancel "
            "the earlier jobs and timers"};
  if (kind == "deleted")
    return {"deleted", report,
            "this deletion is undone; delete the group again only if it did "
            "not subscribe again later, and otherwise seek it to the first "
            "message that it needs"};
  const auto* rule =
    std::ranges::find(rules, std::string_view{kind}, &event_rule::kind);
  if (rule != std::end(rules))
    return *rule;
  return {
    {}, report, "repeat this administrative change if you want to keep it"};
}

} // namespace queen::ctl::resubmit
