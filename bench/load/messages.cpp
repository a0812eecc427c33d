// Pushes, and pops with their acks.

#include "bench/load/scenario.hpp"

namespace queen::bench {

outcome run_push(const settings& s, const rig& watch) {
  outcome out;
  auto queue = fresh_name("push");
  auto payload = payload_of(s.payload_bytes);
  auto batch = static_cast<uint64_t>(s.batch);
  uint64_t calls = 0;
  std::string body;
  closed_loop(s, watch, out, [&](connection& c) -> awaitable<uint64_t> {
    auto partition = "p" + std::to_string(calls++ % s.partitions);
    write_push(body, queue, partition, payload, batch);
    expect(co_await c.post("/api/v1/push", body), 201, "\"queued\"");
    co_return batch;
  });
  return out;
}

outcome run_pop_ack(const settings& s, const rig& watch) {
  outcome out;
  auto queue = fresh_name("pop-ack");
  preload(s, queue, static_cast<uint64_t>(acks_per_s_max(s) * s.seconds));
  auto path =
    "/api/v1/pop/queue/" + queue + "?batch=" + std::to_string(s.batch);
  std::string acks;
  closed_loop(s, watch, out, [&](connection& c) -> awaitable<uint64_t> {
    auto got = co_await c.get(path);
    if (got.status == 204)
      co_return 0;
    expect(got, 200, "\"messages\":[{");
    auto batch = read_popped(got.body);
    write_acks(acks, batch);
    auto count = batch.transaction_ids.size();
    // The batch's last ack ends its lease, whatever the others were.
    expect(co_await c.post("/api/v1/ack/batch", acks), 200,
           "\"success\":true,\"error\":null,\"leaseReleased\":true");
    co_return count;
  });
  return out;
}

} // namespace queen::bench
