// Gathers the metrics history of a time window from all nodes and merges it
// into buckets.

#pragma once

#include "config/json/json_writer.hpp"
#include "net/api/node_task.hpp"
#include "net/metrics/period.hpp"
#include "raft/types.hpp"

namespace queen::net {

struct time_window {
  domain::time_us from = 0, to = 0;
  uint32_t bucket_minutes = 1;
  domain::time_us now = INT64_MAX; // when the request arrived

  int64_t first_minute() const; // a multiple of the bucket
  int64_t end_minute() const;   // exclusive
  std::vector<int64_t> buckets() const;
  /// How much of a bucket has passed: at least a second, at most all of it.
  double elapsed_minutes(int64_t bucket) const;
};
/// Reads the `from` and `to` parameters. The default is the last hour.
time_window read_window(query_reader& in, domain::time_us now);
/// Returns the bucket size for a window of this length.
uint32_t bucket_minutes_for(domain::time_us length);
domain::time_us minute_to_time(int64_t minute);

struct gathered_history {
  time_window window;
  std::vector<node_history> nodes;
  std::vector<raft::node_id> missing; // nodes that did not reply
  /// Summed over all nodes. Buckets during which no node was running are
  /// absent.
  std::map<int64_t, usage_map> buckets;
  usage_map latest; // the leaders' latest backlog scans
};

/// `on_done` runs on the I/O thread.
void gather_history(const node_services& services, const time_window& window,
                    history_request query,
                    std::function<void(const gathered_history&)> on_done);

inline constexpr std::string_view history_query_prefix = "history ";
void serve_history_query(const node_services& services, std::string_view query,
                         std::function<void(std::string)> respond);

// -- rendering ----------------------------------------------------------------

/// `"timeRange":{"from","to"},"bucketMinutes"`
void write_window(json_writer& out, const time_window& window);
void write_missing(json_writer& out, const gathered_history& history);
/// Writes `count` as a rate over `minutes`, with two decimals.
void write_per_second(json_writer& out, std::string_view name, uint64_t count,
                      double minutes);
/// Writes the mean and maximum time from push to pop, or null if nothing was
/// popped.
void write_lag(json_writer& out, const usage& row);

} // namespace queen::net
