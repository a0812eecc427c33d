#include "net/api/analytics/gather_history.hpp"

#include "config/json/json_writer.hpp"
#include "net/api/peer_queries.hpp"
#include "net/metrics/node_metrics.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace queen::net {

namespace {

constexpr domain::time_us minute_us = 60'000'000;
constexpr domain::time_us hour_us = 60 * minute_us;

gathered_history merge_histories(const time_window& window,
                                 std::vector<node_history> nodes) {
  gathered_history out;
  out.window = window;
  for (auto& node : nodes) {
    for (auto& bucket : node.periods) {
      auto& rows = out.buckets[bucket.start_minute];
      for (auto& [key, row] : bucket.rows)
        rows[key].add(row);
    }
    for (auto& [key, row] : node.latest)
      out.latest[key].set_sampled(row);
  }
  out.nodes = std::move(nodes);
  return out;
}

} // namespace

domain::time_us minute_to_time(int64_t minute) {
  return minute * minute_us;
}

uint32_t bucket_minutes_for(domain::time_us length) {
  if (length <= hour_us)
    return 1;
  if (length <= 6 * hour_us)
    return 5;
  if (length <= 24 * hour_us)
    return 15;
  return length <= 168 * hour_us ? 60 : 360;
}

int64_t time_window::first_minute() const {
  auto minute = from / minute_us;
  return minute - minute % bucket_minutes;
}

int64_t time_window::end_minute() const {
  return (to + minute_us - 1) / minute_us;
}

std::vector<int64_t> time_window::buckets() const {
  std::vector<int64_t> out;
  for (auto minute = first_minute(); minute < end_minute();
       minute += bucket_minutes)
    out.push_back(minute);
  return out;
}

double time_window::elapsed_minutes(int64_t bucket) const {
  const auto elapsed = std::clamp(now - minute_to_time(bucket), minute_us / 60,
                                  minute_to_time(bucket_minutes));
  return static_cast<double>(elapsed) / minute_us;
}

time_window read_window(query_reader& in, domain::time_us now) {
  time_window out;
  const auto end = in.time("to");
  out.now = now;
  out.to = end.value_or(now);
  out.from = in.time("from").value_or(out.to - hour_us);
  if (out.from > out.to)
    in.fail("from must not be after to");
  // The history holds nothing older.
  out.from = std::max(out.from, now - (metrics_history::retention_minutes + 1) *
                                        minute_us);
  // Responses have an element per bucket, even for buckets in the future.
  out.to = std::clamp(out.to, out.from,
                      std::max(out.from, now) +
                        metrics_history::retention_minutes * minute_us);
  // A client's "last hour" is slightly longer than an hour by the time its
  // request arrives.
  out.bucket_minutes =
    bucket_minutes_for(out.to - out.from - (end ? 0 : minute_us));
  return out;
}

void gather_history(const node_services& services, const time_window& window,
                    history_request query,
                    std::function<void(const gathered_history&)> on_done) {
  query.from = window.first_minute();
  query.to = window.end_minute();
  query.bucket = window.bucket_minutes;
  view_group(services, 0, [services, window, query, on_done](const auto& view) {
    std::vector<raft::node_id> others;
    for (auto& [id, member] : view.members)
      if (id != view.self)
        others.push_back(id);
    auto encoded = std::string{history_query_prefix} + encode(query);
    query_peers(services, others, encoded, [=](const peer_replies& replies) {
      std::vector<node_history> nodes;
      std::vector<raft::node_id> missing;
      for (auto& [id, reply] : replies) {
        auto decoded = reply ? decode_node_history(*reply)
                             : result<node_history>{reply.reason()};
        if (decoded)
          nodes.push_back(std::move(*decoded));
        else
          missing.push_back(id);
      }
      services.metrics.read(
        query, services.read, [=, post = services.post](node_history own) {
          auto all_nodes = nodes;
          all_nodes.insert(all_nodes.begin(), std::move(own));
          auto out = std::make_shared<gathered_history>(
            merge_histories(window, std::move(all_nodes)));
          out->missing = missing;
          post([on_done, out] { on_done(*out); });
        });
    });
  });
}

void serve_history_query(const node_services& services, std::string_view query,
                         std::function<void(std::string)> respond) {
  if (auto decoded = decode_history_request(query))
    services.metrics.read(*decoded, services.read,
                          [respond = std::move(respond)](const auto& history) {
                            respond(encode(history));
                          });
}

void write_window(json_writer& out, const time_window& window) {
  out.key("timeRange")
    .begin_object()
    .time("from", window.from)
    .time("to", window.to)
    .end_object()
    .number("bucketMinutes", window.bucket_minutes);
}

void write_missing(json_writer& out, const gathered_history& history) {
  out.key("nodesMissing").begin_array();
  for (auto id : history.missing)
    out.number(id);
  out.end_array();
}

void write_per_second(json_writer& out, std::string_view name, uint64_t count,
                      double minutes) {
  out.raw(name,
          fmt::format("{:.2f}", static_cast<double>(count) / (60 * minutes)));
}

void write_lag(json_writer& out, const usage& row) {
  auto popped = row[metric::pop_messages];
  if (popped == 0)
    out.null("avgLagMs").null("maxLagMs");
  else
    out.number("avgLagMs", row[metric::lag_ms] / popped)
      .number("maxLagMs", row[metric::lag_max_ms]);
}

} // namespace queen::net
