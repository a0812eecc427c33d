// Computes the runs of a recurring timer, from a fixed interval or a cron line
// in a time zone. The functions are pure, except that they read time zone rules
// from the machine's tzdata.

#pragma once

#include "actors/domain/ids.hpp"
#include "config/error.hpp"

#include <optional>
#include <string>

namespace queen::domain {

struct recurrence {
  int64_t every_us = 0;      // the interval; 0: use `cron`
  std::string cron;          // see cron.hpp
  std::string time_zone;     // of `cron`; empty: UTC
  time_us until = 0;         // no run after it; 0: it has no end
  uint32_t count = 0;        // total number of runs; 0: no limit
  bool catches_up = false;   // deliver every missed run instead of one for all
  bool skips_missed = false; // catchUp "none": a missed run is dropped

  bool operator==(const recurrence&) const = default;
};

/// A recurring timer's rule and its current run.
struct timer_runs {
  recurrence rule;
  uint32_t run = 1;
  time_us due = 0; // the scheduled time, even if it fires late

  bool operator==(const timer_runs&) const = default;
};

/// The first run of a timer scheduled at `now`, or none if it never runs.
/// Errors: bad_request for an invalid cron line or time zone.
result<std::optional<time_us>> first_run(const recurrence& rule, time_us now,
                                         int64_t delay_us);
/// The run that follows the current one, which fires at `now`; none after the
/// last run. Errors: as for `first_run`.
result<std::optional<timer_runs>> next_run(const timer_runs& runs, time_us now);
/// The last time up to `now` at which a run was due, or else that of the
/// current run. Errors: as for `first_run`.
result<time_us> latest_due(const timer_runs& runs, time_us now);

/// Whether the run is too late to be delivered under `skips_missed`: by more
/// than one period or one minute, whichever is shorter.
bool is_missed(const timer_runs& runs, time_us now);
/// Whether the rule has a run at exactly this time, past or future.
bool is_regular_run(const timer_runs& runs, time_us time);
/// Whether `every`, `cron` and the time zone mean the same.
bool same_rule(const recurrence& first, const recurrence& second);
/// Whether neither `until` nor `count` has ended the timer before this run.
bool is_within_limits(const timer_runs& runs);

/// The transactionId of the run scheduled for `due`.
std::string run_transaction_id(const std::string& txn, time_us due);

} // namespace queen::domain
