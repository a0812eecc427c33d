#include "net/http/api/gather_history.hpp"

#include "net/http/api/ask_nodes.hpp"
#include "net/http/json/json_writer.hpp"
#include "net/http/metrics/numbers.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace queen::net {

namespace {

constexpr domain::time_us minute_us = 60'000'000;
constexpr domain::time_us hour_us = 60 * minute_us;

gathered_history merged(const time_window& window,
                        std::vector<node_history> nodes) {
  gathered_history out;
  out.window = window;
  for (auto& node : nodes) {
    for (auto& one : node.periods) {
      auto& rows = out.buckets[one.begins];
      for (auto& [where, row] : one.rows)
        rows[where].add(row);
    }
    for (auto& [where, row] : node.now)
      out.now[where].see(row);
  }
  out.nodes = std::move(nodes);
  return out;
}

} // namespace

domain::time_us time_of(int64_t minute) {
  return minute * minute_us;
}

uint32_t bucket_of(domain::time_us length) {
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
  for (auto m = first_minute(); m < end_minute(); m += bucket_minutes)
    out.push_back(m);
  return out;
}

double time_window::elapsed_minutes(int64_t bucket) const {
  const auto elapsed =
    std::clamp(now - time_of(bucket), minute_us / 60, time_of(bucket_minutes));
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
  // Nothing is known of what came before.
  out.from = std::max(out.from, now - (history::kept_minutes + 1) * minute_us);
  out.to = std::max(out.to, out.from);
  // "The last hour" of a client is a little longer when its request arrives.
  out.bucket_minutes = bucket_of(out.to - out.from - (end ? 0 : minute_us));
  return out;
}

void gather_history(const node_services& of, const time_window& window,
                    history_request asked,
                    std::function<void(const gathered_history&)> told) {
  asked.from = window.first_minute();
  asked.to = window.end_minute();
  asked.bucket = window.bucket_minutes;
  view_group(of, 0, [of, window, asked, told](const auto& view) {
    std::vector<raft::node_id> others;
    for (auto& [id, member] : view.members)
      if (id != view.self)
        others.push_back(id);
    auto question = std::string{history_question} + encode(asked);
    ask_nodes(of, others, question, [=](const node_answers& all) {
      std::vector<node_history> nodes;
      std::vector<raft::node_id> missing;
      for (auto& [id, answer] : all) {
        auto read = answer ? decode_node_history(*answer)
                           : result<node_history>{answer.reason()};
        if (read)
          nodes.push_back(std::move(*read));
        else
          missing.push_back(id);
      }
      of.numbers.read(asked, of.read, [=, post = of.post](node_history own) {
        auto everybody = nodes;
        everybody.insert(everybody.begin(), std::move(own));
        auto out = std::make_shared<gathered_history>(
          merged(window, std::move(everybody)));
        out->missing = missing;
        post([told, out] { told(*out); });
      });
    });
  });
}

void answer_history(const node_services& of, std::string_view asked,
                    std::function<void(std::string)> answer) {
  if (auto read = decode_history_request(asked))
    of.numbers.read(*read, of.read,
                    [answer = std::move(answer)](const auto& found) {
                      answer(encode(found));
                    });
}

void write_window(json_writer& out, const time_window& of) {
  out.key("timeRange")
    .begin_object()
    .time("from", of.from)
    .time("to", of.to)
    .end_object()
    .number("bucketMinutes", of.bucket_minutes);
}

void write_missing(json_writer& out, const gathered_history& of) {
  out.key("nodesMissing").begin_array();
  for (auto id : of.missing)
    out.number(id);
  out.end_array();
}

void write_per_second(json_writer& out, std::string_view name, uint64_t count,
                      double minutes) {
  out.raw(name,
          fmt::format("{:.2f}", static_cast<double>(count) / (60 * minutes)));
}

void write_lag(json_writer& out, const usage& of) {
  auto popped = of[use::pop_messages];
  if (popped == 0)
    out.null("avgLagMs").null("maxLagMs");
  else
    out.number("avgLagMs", of[use::lag_ms] / popped)
      .number("maxLagMs", of[use::lag_max_ms]);
}

} // namespace queen::net
