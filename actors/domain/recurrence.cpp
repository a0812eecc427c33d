#include "actors/domain/recurrence.hpp"

#include "actors/domain/cron.hpp"

#include <algorithm>
#include <filesystem>

namespace queen::domain {

namespace {

constexpr const char* zones_of_the_machine = "/usr/share/zoneinfo/";

// Names of IANA begin with a capital. The library would take paths, too, and
// remembers for ever each name that it could not find.
result<absl::TimeZone> zone_named(const std::string& name) {
  if (name.empty() || name == "UTC")
    return absl::UTCTimeZone();
  auto part_of_name = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
           (c >= '0' && c <= '9') || c == '/' || c == '_' || c == '-' ||
           c == '+';
  };
  constexpr size_t longest = 64;
  absl::TimeZone out;
  std::error_code none;
  if (name.size() > longest || name[0] < 'A' || name[0] > 'Z' ||
      !std::all_of(name.begin(), name.end(), part_of_name) ||
      !std::filesystem::is_regular_file(zones_of_the_machine + name, none) ||
      !absl::LoadTimeZone(name, &out))
    return error{
      errc::bad_request,
      "'" + name.substr(0, longest) +
        "' is no time zone that this node knows, like Europe/Berlin"};
  return out;
}

result<std::optional<time_us>> next_of_cron(const recurrence& how,
                                            time_us after) {
  auto line = cron_line::parse(how.cron);
  if (!line)
    return line.reason();
  auto zone = zone_named(how.time_zone);
  if (!zone)
    return zone.reason();
  return line->next(after, *zone);
}

std::optional<time_us> within(const recurrence& how,
                              std::optional<time_us> run) {
  return run && how.until != 0 && *run > how.until ? std::nullopt : run;
}

// The period of a cron line is never shorter than a minute.
time_us lateness_allowed(const recurrence& how) {
  constexpr time_us one_minute = 60'000'000;
  return how.every_us != 0 ? std::min(how.every_us, one_minute) : one_minute;
}

/// The next run is the first one later than this.
time_us resume_after(const timer_runs& at, time_us now) {
  if (at.how.skips_missed)
    return std::max(at.due, now - lateness_allowed(at.how) - 1);
  return at.how.catches_up ? at.due : std::max(at.due, now);
}

} // namespace

result<std::optional<time_us>> first_run(const recurrence& how, time_us now,
                                         int64_t delay_us) {
  auto first = now + delay_us;
  if (how.every_us != 0)
    return within(how, first);
  auto run = next_of_cron(how, first);
  if (!run)
    return run;
  return within(how, *run);
}

result<std::optional<timer_runs>> next_run(const timer_runs& at, time_us now) {
  auto& how = at.how;
  if (how.count != 0 && at.run >= how.count)
    return std::optional<timer_runs>{};
  auto late = resume_after(at, now) - at.due;
  std::optional<time_us> due;
  if (how.every_us != 0) {
    due = at.due + how.every_us * (late / how.every_us + 1);
  } else {
    auto run = next_of_cron(how, at.due + late);
    if (!run)
      return run.reason();
    due = *run;
  }
  due = within(how, due);
  return due ? std::optional{timer_runs{how, at.run + 1, *due}} : std::nullopt;
}

bool is_missed(const timer_runs& at, time_us now) {
  return at.how.skips_missed && now - at.due > lateness_allowed(at.how);
}

bool is_regular_run(const timer_runs& at, time_us time) {
  if (at.how.every_us != 0)
    return (time - at.due) % at.how.every_us == 0;
  auto run = next_of_cron(at.how, time - 1);
  return run && *run == time;
}

bool same_rule(const recurrence& first, const recurrence& second) {
  if (first.every_us != 0 || second.every_us != 0)
    return first.every_us == second.every_us;
  auto zone = [](const recurrence& how) {
    return how.time_zone.empty() ? "UTC" : how.time_zone;
  };
  auto left = cron_line::parse(first.cron),
       right = cron_line::parse(second.cron);
  return zone(first) == zone(second) && left && right &&
         left->same_times_as(*right);
}

bool is_within_limits(const timer_runs& at) {
  return (at.how.count == 0 || at.run <= at.how.count) &&
         within(at.how, at.due);
}

std::string run_transaction_id(const std::string& txn, time_us due) {
  return txn + "@" + to_iso(due);
}

} // namespace queen::domain
