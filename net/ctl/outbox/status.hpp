// The status that the active relay stores for queenctl and the console, and the
// warnings that follow from it. Plain values and pure functions.

#pragma once

#include "net/ctl/outbox/held_queues.hpp"
#include "net/ctl/time_format.hpp"
#include "net/sdk/cpp/json.hpp"
#include "net/sdk/cpp/json_text.hpp"

namespace queen::ctl::outbox {

struct table_statistics {
  double oldest_age_seconds = 0;
  int64_t rejected_rows = 0;
  std::string oldest_uid = {}; // "" if the outbox is empty
};

struct relay_status {
  std::string host;
  std::string database;
  std::string unseen_rows; // a waiting copy's report as JSON, or ""
  double rows_per_second = 0;
  double select_ms = 0;
  /// Absent while the database cannot be read.
  std::optional<table_statistics> table;
  std::string last_error; // "" if there has been none
  time_us last_error_at = 0;
};

std::string status_json(const relay_status& status, const held_queues& held,
                        time_us now);

/// `status` was stored `age_seconds` ago.
std::vector<std::string> status_warnings(const client::json_value& status,
                                         double age_seconds,
                                         milliseconds row_age_max);

/// The key under which a waiting copy reports rows that the active relay does
/// not see.
std::string unseen_rows_key(std::string_view name);
std::string unseen_rows_json(const relay_status& copy, double age_seconds);
std::string unseen_rows_warning(client::json_view report);
/// Returns nullopt unless `value` is a number.
std::optional<double> seconds_in(client::json_view value);

/// One line of valid UTF-8 from the first 500 bytes of `text`.
std::string excerpt(std::string_view text);

} // namespace queen::ctl::outbox
