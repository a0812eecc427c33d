// The numbers of a time window from all nodes, as the routes over time need
// them: which buckets there are, and what each queue did in each.

#pragma once

#include "net/http/api/node_call.hpp"
#include "net/http/json/json_writer.hpp"
#include "net/http/metrics/minutes.hpp"

namespace queen::net {

struct time_window {
  domain::time_us from = 0, to = 0;
  uint32_t bucket_minutes = 1;
  domain::time_us now = INT64_MAX; // when the request arrived

  int64_t first_minute() const; // a multiple of the bucket
  int64_t end_minute() const;   // not included
  std::vector<int64_t> buckets() const;
  /// How much of a bucket has passed: at least a second, at most all of it.
  double elapsed_minutes(int64_t bucket) const;
};
/// `from` and `to` of a call; without them the last hour.
time_window read_window(query_reader& in, domain::time_us now);
/// The bucket that a window of this length has.
uint32_t bucket_of(domain::time_us length);
domain::time_us time_of(int64_t minute);

struct gathered_history {
  time_window window;
  std::vector<node_history> nodes;
  std::vector<raft::node_id> missing; // those that did not answer
  /// Over all nodes; without a bucket in which no node was there.
  std::map<int64_t, usage_map> buckets;
  usage_map now; // as the leaders saw it last
};

/// `told` is called on the io thread.
void gather_history(const node_services& of, const time_window& window,
                    history_request asked,
                    std::function<void(const gathered_history&)> told);

inline constexpr std::string_view history_question = "history ";
void answer_history(const node_services& of, std::string_view asked,
                    std::function<void(std::string)> answer);

// -- how it is written --------------------------------------------------------

/// `"timeRange":{"from","to"},"bucketMinutes"`
void write_window(json_writer& out, const time_window& of);
void write_missing(json_writer& out, const gathered_history& of);
/// Two decimals; over `minutes`.
void write_per_second(json_writer& out, std::string_view name, uint64_t count,
                      double minutes);
/// The mean time from push to pop; null when nothing was popped.
void write_lag(json_writer& out, const usage& of);

} // namespace queen::net
