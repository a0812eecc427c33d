// When a timer runs again: at an even pace, or as a cron line says in some time
// zone. Functions of values alone, but for the zones' rules, which are those of
// the machine (tzdata).

#pragma once

#include "actors/domain/ids.hpp"
#include "config/error.hpp"

#include <optional>
#include <string>

namespace queen::domain {

struct recurrence {
  int64_t every_us = 0;      // from run to run; 0: as `cron` says
  std::string cron;          // see cron.hpp
  std::string time_zone;     // of `cron`; empty: UTC
  time_us until = 0;         // no run after it; 0: it has no end
  uint32_t count = 0;        // runs in all; 0: no limit
  bool catches_up = false;   // each missed run comes, not one for all of them
  bool skips_missed = false; // catchUp "none": a missed run is dropped

  bool operator==(const recurrence&) const = default;
};

/// The run that a timer is at.
struct timer_runs {
  recurrence how;
  uint32_t run = 1;
  time_us due = 0; // however late it fires

  bool operator==(const timer_runs&) const = default;
};

/// The first run of what is scheduled at `now`; none: it never runs. Errors:
/// bad_request, for a cron line or a time zone that is none.
result<std::optional<time_us>> first_run(const recurrence& how, time_us now,
                                         int64_t delay_us);
/// The one after this, which fires at `now`; none: it was the last. Errors: as
/// above.
result<std::optional<timer_runs>> next_run(const timer_runs& at, time_us now);

/// Whether the run is too late to be delivered under `skips_missed`: by more
/// than one period or one minute, whichever is shorter.
bool is_missed(const timer_runs& at, time_us now);
/// Whether the rule has a run at exactly this time, past or future.
bool is_regular_run(const timer_runs& at, time_us time);
/// Whether `every`, `cron` and the time zone mean the same.
bool same_rule(const recurrence& first, const recurrence& second);
/// Whether neither `until` nor `count` has ended the timer before this run.
bool is_within_limits(const timer_runs& at);

/// The transactionId of a run that was due then.
std::string run_transaction_id(const std::string& txn, time_us due);

} // namespace queen::domain
