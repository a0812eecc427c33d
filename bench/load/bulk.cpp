// Scenarios with very large requests: a push to many new partitions, batches of
// dead letters, and the deletion of a large queue. The cost per message or
// partition must not grow with the size.

#include "bench/load/scenario.hpp"

#include <algorithm>

namespace queen::bench {

namespace {

// Pushes one message to each of `config.partitions` new partitions,
// `per_request` at a time.
void push_to_new_partitions(const settings& config, const std::string& queue,
                            uint64_t per_request, outcome* out) {
  auto payload = payload_of(config.payload_bytes);
  uint64_t next = 0;
  std::string body;
  until_done(config, 1, [&](connection& link) -> awaitable<uint64_t> {
    auto count = std::min(per_request, config.partitions - next);
    if (count == 0)
      co_return 0;
    body.assign("{\"items\":[");
    for (uint64_t i = 0; i < count; ++i) {
      if (i)
        body.push_back(',');
      append_item(body, queue, "p" + std::to_string(next++), payload);
    }
    body.append("]}");
    auto start = clock::now();
    expect(co_await link.post("/api/v1/push", body), 201, "\"queued\"");
    if (out)
      out->count(count, start);
    co_return count;
  });
}

} // namespace

outcome run_spread(const settings& config, const rig& hooks) {
  outcome out;
  auto queue = fresh_name("spread");
  hooks.begin();
  auto start = clock::now();
  push_to_new_partitions(config, queue, static_cast<uint64_t>(config.batch),
                         &out);
  out.seconds = seconds_since(start);
  hooks.end();
  return out;
}

outcome run_dead_letters(const settings& config, const rig& hooks) {
  outcome out;
  auto queue = fresh_name("dead-letters");
  preload(config, queue, config.count);
  auto path =
    "/api/v1/pop/queue/" + queue + "?batch=" + std::to_string(config.batch);
  std::string acks;
  hooks.begin();
  auto start = clock::now();
  until_done(config, 1, [&](connection& link) -> awaitable<uint64_t> {
    auto began = clock::now();
    auto response = co_await link.get(path);
    if (response.status == 204)
      co_return 0;
    expect(response, 200, "\"messages\":[{");
    auto batch = read_popped(response.body);
    write_acks(acks, batch, "dlq");
    auto count = batch.transaction_ids.size();
    expect(co_await link.post("/api/v1/ack/batch", acks), 200, "\"dlq\":true");
    out.count(count, began);
    co_return count;
  });
  out.seconds = seconds_since(start);
  hooks.end();
  return out;
}

// Resource usage includes the background cleanup, until the broker is idle.
outcome run_delete(const settings& config, const rig& hooks) {
  outcome out;
  auto queue = fresh_name("delete");
  push_to_new_partitions(config, queue, 500, nullptr);
  hooks.settle();
  hooks.begin();
  auto start = clock::now();
  until_done(config, 1, [&](connection& link) -> awaitable<uint64_t> {
    if (out.operations)
      co_return 0;
    expect(co_await link.remove("/api/v1/resources/queues/" + queue), 200,
           "\"deleted\":true");
    out.count(config.partitions, start);
    co_return 1;
  });
  out.seconds = seconds_since(start);
  hooks.settle();
  hooks.end();
  return out;
}

} // namespace queen::bench
