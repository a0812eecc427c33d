// Very many timers are pending; then others are scheduled at a rate, to fire a
// second later into a queue with a parked consumer. The latency is how late a
// message is, counted from when its delay was asked for.

#include "bench/load/scenario.hpp"

#include <algorithm>
#include <charconv>
#include <stdexcept>

namespace queen::bench {

namespace {

constexpr int connections = 8;
constexpr uint64_t per_call = 256; // as many as one call may have
constexpr uint64_t far_ms = 24ull * 3600 * 1000;
constexpr uint64_t near_ms = 1000;

std::string schedule(const std::string& queue, uint64_t first, uint64_t count,
                     uint64_t delay_ms, std::string_view payload) {
  std::string body = "{\"operations\":[";
  for (uint64_t i = first; i < first + count; ++i) {
    if (i > first)
      body.push_back(',');
    body.append("{\"op\":\"schedule\",\"queue\":\"").append(queue);
    body.append("\",\"timerKey\":\"").append(std::to_string(i));
    body.append("\",\"delayMs\":").append(std::to_string(delay_ms));
    body.append(",\"payload\":").append(payload).append("}");
  }
  return body.append("]}");
}

void make_pending(const settings& s) {
  auto queue = fresh_name("far");
  uint64_t made = 0;
  until_done(s, connections, [&](connection& c) -> awaitable<uint64_t> {
    auto count = std::min(per_call, s.count - made);
    if (count == 0)
      co_return 0;
    auto body = schedule(queue, made, count, far_ms, "1");
    made += count;
    expect(co_await c.post("/api/v1/timers", body), 200, "\"ok\":true");
    co_return count;
  });
}

uint64_t now_us() {
  return micros(clock::now().time_since_epoch());
}

// The payload of each says when it was asked for.
void take_fired(std::string_view body, outcome& out) {
  auto now = now_us();
  for (size_t at = 0;;) {
    auto text = next_field(body, "\"asked\":\"", at);
    if (text.empty())
      return;
    uint64_t asked = 0;
    std::from_chars(text.data(), text.data() + text.size(), asked);
    auto due = asked + near_ms * 1000;
    if (now < due)
      throw std::runtime_error("a timer fired " + std::to_string(due - now) +
                               " us early");
    out.latency.add(now - due);
    ++out.operations;
    ++out.messages;
  }
}

} // namespace

outcome run_timers(const settings& s, const rig& watch) {
  outcome out;
  auto start = clock::now();
  make_pending(s);
  out.extra["scheduled_per_s"] =
    static_cast<double>(s.count) / seconds_since(start);
  auto queue = fresh_name("near");
  auto path = "/api/v1/pop/queue/" + queue +
              "?wait=true&timeout=10000&autoAck=true&batch=1000&partitions=64";
  auto wanted = static_cast<uint64_t>(s.rate * s.seconds);
  asio::io_context io{1};
  connection consumer{io, s.nodes.front()}, producer{io, s.nodes.front()};
  watch.begin();
  start = clock::now();
  auto consume = [&]() -> awaitable<void> {
    while (out.operations < wanted) {
      auto got = co_await consumer.get(path);
      expect(got, 200, "\"messages\":[{");
      take_fired(got.body, out);
    }
  };
  auto produce = [&]() -> awaitable<void> {
    for (uint64_t i = 0; i < wanted; ++i) {
      co_await sleep_until(
        start + std::chrono::microseconds(
                  static_cast<int64_t>(1e6 * static_cast<double>(i) / s.rate)));
      auto payload = "{\"asked\":\"" + std::to_string(now_us()) + "\"}";
      auto body = schedule(queue, i, 1, near_ms, payload);
      expect(co_await producer.post("/api/v1/timers", body), 200,
             "\"ok\":true");
    }
  };
  spawn(io, consume());
  spawn(io, produce());
  io.run();
  out.seconds = seconds_since(start);
  watch.end();
  return out;
}

} // namespace queen::bench
