#include "bench/load/scenario.hpp"

#include <algorithm>
#include <cstring>
#include <stdexcept>

#include <unistd.h>

namespace queen::bench {

void outcome::count(uint64_t moved, clock::time_point since) {
  if (moved == 0)
    return;
  ++operations;
  messages += moved;
  latency.add(micros(clock::now() - since));
}

void outcome::count_steps(uint64_t steps, uint64_t backlog) {
  operations = steps;
  extra["backlog_used_percent"] =
    100 * static_cast<double>(steps) / static_cast<double>(backlog);
}

void expect(const answer& got, int status, std::string_view text) {
  if (got.status != status || !got.body.contains(text))
    throw std::runtime_error("unexpected response: HTTP " +
                             std::to_string(got.status) + " " +
                             std::string{got.body.substr(0, 500)});
}

std::string fresh_name(std::string_view what) {
  auto now = std::chrono::system_clock::now().time_since_epoch().count();
  return std::string{what} + "-" + std::to_string(::getpid()) + "-" +
         std::to_string(now % 1000000007);
}

std::string payload_of(int bytes) {
  std::string text = "\"";
  while (static_cast<int>(text.size()) < bytes - 1)
    text.push_back(static_cast<char>('a' + text.size() % 26));
  return text + "\"";
}

void append_item(std::string& body, std::string_view queue,
                 std::string_view partition, std::string_view payload,
                 std::string_view id) {
  body.append("{\"queue\":\"").append(queue);
  body.append("\",\"partition\":\"").append(partition);
  if (!id.empty())
    body.append("\",\"transactionId\":\"").append(id);
  body.append("\",\"payload\":").append(payload).append("}");
}

void write_push(std::string& body, std::string_view queue,
                std::string_view partition, std::string_view payload,
                uint64_t count) {
  body.assign("{\"items\":[");
  for (uint64_t i = 0; i < count; ++i) {
    if (i)
      body.push_back(',');
    append_item(body, queue, partition, payload);
  }
  body.append("]}");
}

void preload(const settings& s, const std::string& queue, uint64_t messages) {
  // One partition a call, so that its messages are one row.
  constexpr uint64_t per_call = 500;
  constexpr int connections = 8;
  auto payload = payload_of(s.payload_bytes);
  uint64_t sent = 0, calls = 0;
  std::string body;
  until_done(s, connections, [&](connection& c) -> awaitable<uint64_t> {
    auto count = std::min(per_call, messages - sent);
    if (count == 0)
      co_return 0;
    sent += count;
    auto partition = "p" + std::to_string(calls++ % s.partitions);
    write_push(body, queue, partition, payload, count);
    expect(co_await c.post("/api/v1/push", body), 201, "\"queued\"");
    co_return count;
  });
}

std::string_view next_field(std::string_view body, std::string_view name,
                            size_t& at) {
  // memmem skips by the length of what it looks for, string_view::find stops
  // at each quote.
  auto found =
    ::memmem(body.data() + at, body.size() - at, name.data(), name.size());
  if (!found)
    return {};
  auto offset = static_cast<const char*>(found) - body.data();
  auto begin = static_cast<size_t>(offset) + name.size();
  auto end = std::min(body.find('"', begin), body.size());
  at = end;
  return body.substr(begin, end - begin);
}

popped read_popped(std::string_view body) {
  popped out;
  size_t at = 0;
  out.partition_id = next_field(body, "\"partitionId\":\"", at);
  out.lease_id = next_field(body, "\"leaseId\":\"", at);
  for (;;) {
    auto id = next_field(body, "\"transactionId\":\"", at);
    if (id.empty())
      return out;
    out.transaction_ids.push_back(id);
  }
}

std::vector<popped> read_partitions(std::string_view body) {
  std::vector<popped> out;
  size_t position = 0;
  const auto lease_id = next_field(body, R"("leaseId":")", position);
  for (;;) {
    const auto id = next_field(body, R"("transactionId":")", position);
    if (id.empty())
      return out;
    const auto partition_id = next_field(body, R"("partitionId":")", position);
    if (out.empty() || out.back().partition_id != partition_id)
      out.push_back({lease_id, partition_id, {}});
    out.back().transaction_ids.push_back(id);
  }
}

std::string_view next_batch(const answer& response) {
  expect(response, 200, R"("acked":)");
  const auto body = response.body;
  size_t failure = 0, next = 0;
  if (!next_field(body, R"("success":f)", failure).empty())
    throw std::runtime_error("a step or its pop failed: " +
                             std::string{body.substr(failure, 500)});
  const bool leased = next_field(body, R"("next":)", next).starts_with('{');
  return leased ? body.substr(next) : std::string_view{};
}

void write_acks(std::string& body, const popped& batch) {
  body.assign("{\"acknowledgments\":[");
  for (auto id : batch.transaction_ids) {
    if (body.back() == '}')
      body.push_back(',');
    body.append("{\"transactionId\":\"").append(id);
    body.append("\",\"partitionId\":\"").append(batch.partition_id);
    body.append("\",\"leaseId\":\"").append(batch.lease_id);
    body.append("\",\"status\":\"completed\"}");
  }
  body.append("]}");
}

} // namespace queen::bench
