// The status that the active relay stores for queenctl and the console, and the
// warnings that follow from it. Plain values and pure functions.

#pragma once

#include "net/ctl/outbox/held_queues.hpp"
#include "net/ctl/time_format.hpp"
#include "net/sdk/cpp/json.hpp"

namespace queen::ctl::outbox {

struct table_statistics {
  double oldest_age_seconds = 0;
  int64_t rejected_rows = 0;
};

struct relay_status {
  std::string host;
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

/// One line of valid UTF-8 from the first 500 bytes of `text`.
std::string excerpt(std::string_view text);

} // namespace queen::ctl::outbox
