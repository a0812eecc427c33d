#include "actors/domain/recurrence.hpp"

#include "actors/domain/cron.hpp"
#include "config/zoneinfo.hpp"

#include <algorithm>

namespace queen::domain {

namespace {

// IANA names begin with a capital letter. The name is checked first because
// Abseil also accepts paths and caches every failed lookup forever.
result<absl::TimeZone> load_time_zone(const std::string& name) {
  if (name.empty() || name == "UTC")
    return absl::UTCTimeZone();
  auto is_name_character = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
           (c >= '0' && c <= '9') || c == '/' || c == '_' || c == '-' ||
           c == '+';
  };
  constexpr size_t name_bytes_limit = 64;
  const bool is_valid =
    name.size() <= name_bytes_limit && name[0] >= 'A' && name[0] <= 'Z' &&
    std::all_of(name.begin(), name.end(), is_name_character);
  const auto path =
    is_valid ? config::versioned_zone_path(config::zoneinfo_directory(), name)
             : std::nullopt;
  absl::TimeZone out;
  if (!path || !absl::LoadTimeZone(*path, &out))
    return error{
      errc::bad_request,
      "'" + name.substr(0, name_bytes_limit) +
        "' is no time zone that this node knows, like Europe/Berlin"};
  return out;
}

result<std::optional<time_us>> next_cron_run(const recurrence& rule,
                                             time_us after) {
  auto line = cron_line::parse(rule.cron);
  if (!line)
    return line.reason();
  auto zone = load_time_zone(rule.time_zone);
  if (!zone)
    return zone.reason();
  return line->next(after, *zone);
}

std::optional<time_us> within_end(const recurrence& rule,
                                  std::optional<time_us> run) {
  return run && rule.until != 0 && *run > rule.until ? std::nullopt : run;
}

// The period of a cron line is never shorter than a minute.
time_us lateness_allowed(const recurrence& rule) {
  constexpr time_us one_minute = 60'000'000;
  return rule.every_us != 0 ? std::min(rule.every_us, one_minute) : one_minute;
}

/// The next run is the first one later than this.
time_us resume_after(const timer_runs& runs, time_us now) {
  if (runs.rule.skips_missed)
    return std::max(runs.due, now - lateness_allowed(runs.rule) - 1);
  return runs.rule.catches_up ? runs.due : std::max(runs.due, now);
}

} // namespace

result<std::optional<time_us>> first_run(const recurrence& rule, time_us now,
                                         int64_t delay_us) {
  auto first = now + delay_us;
  if (rule.every_us != 0)
    return within_end(rule, first);
  auto run = next_cron_run(rule, first);
  if (!run)
    return run;
  return within_end(rule, *run);
}

result<std::optional<timer_runs>> next_run(const timer_runs& runs,
                                           time_us now) {
  auto& rule = runs.rule;
  if (rule.count != 0 && runs.run >= rule.count)
    return std::optional<timer_runs>{};
  auto late = resume_after(runs, now) - runs.due;
  std::optional<time_us> due;
  if (rule.every_us != 0) {
    due = runs.due + rule.every_us * (late / rule.every_us + 1);
  } else {
    auto run = next_cron_run(rule, runs.due + late);
    if (!run)
      return run.reason();
    due = *run;
  }
  due = within_end(rule, due);
  return due ? std::optional{timer_runs{rule, runs.run + 1, *due}}
             : std::nullopt;
}

result<time_us> latest_due(const timer_runs& runs, time_us now) {
  const auto& rule = runs.rule;
  auto latest = runs.due;
  auto end = rule.until != 0 ? std::min(rule.until, now) : now;
  if (end <= latest || (rule.count != 0 && runs.run >= rule.count))
    return latest;
  if (rule.every_us != 0)
    return end - (end - latest) % rule.every_us;
  while (latest < end) { // the result is in [latest, end]
    const auto middle = latest + (end - latest) / 2;
    const auto next = TRY(next_cron_run(rule, middle));
    if (next && *next <= end)
      latest = *next;
    else
      end = middle;
  }
  return latest;
}

bool is_missed(const timer_runs& runs, time_us now) {
  return runs.rule.skips_missed && now - runs.due > lateness_allowed(runs.rule);
}

bool is_regular_run(const timer_runs& runs, time_us time) {
  if (runs.rule.every_us != 0)
    return (time - runs.due) % runs.rule.every_us == 0;
  auto run = next_cron_run(runs.rule, time - 1);
  return run && *run == time;
}

bool same_rule(const recurrence& first, const recurrence& second) {
  if (first.every_us != 0 || second.every_us != 0)
    return first.every_us == second.every_us;
  auto zone = [](const recurrence& rule) {
    return rule.time_zone.empty() ? "UTC" : rule.time_zone;
  };
  auto left = cron_line::parse(first.cron),
       right = cron_line::parse(second.cron);
  return zone(first) == zone(second) && left && right &&
         left->same_times_as(*right);
}

bool is_within_limits(const timer_runs& runs) {
  return (runs.rule.count == 0 || runs.run <= runs.rule.count) &&
         within_end(runs.rule, runs.due);
}

std::string run_transaction_id(const std::string& txn, time_us due) {
  return txn + "@" + to_iso(due);
}

} // namespace queen::domain
