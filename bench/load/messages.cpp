// One kind of call at a time: pushes, pops with acks, long polls, counters; and
// nothing at all.

#include "bench/load/frames.hpp"

#include <cmath>
#include <thread>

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
    if (s.frames)
      write_frames_push(body, queue, partition, payload, batch);
    else
      write_push(body, queue, partition, payload, batch);
    expect(co_await c.post("/api/v1/push", body), 201, "\"queued\"");
    co_return batch;
  });
  return out;
}

outcome run_pop_ack(const settings& s, const rig& watch) {
  outcome out;
  auto queue = fresh_name("pop-ack");
  preload(s, queue, static_cast<uint64_t>(acks_per_s_max * s.seconds));
  auto path =
    "/api/v1/pop/queue/" + queue + "?batch=" + std::to_string(s.batch);
  std::string acks;
  closed_loop(s, watch, out, [&](connection& c) -> awaitable<uint64_t> {
    auto got = co_await c.get(path);
    if (got.status == 204)
      co_return 0;
    expect(got, 200, "\"messages\":[{");
    auto batch = read_popped(got.body);
    write_acks(acks, batch, "completed");
    auto count = batch.transaction_ids.size();
    // The batch's last ack ends its lease, whatever the others were.
    expect(co_await c.post("/api/v1/ack/batch", acks), 200,
           "\"success\":true,\"error\":null,\"leaseReleased\":true");
    co_return count;
  });
  return out;
}

outcome run_longpoll(const settings& s, const rig& watch) {
  auto queue = fresh_name("longpoll");
  auto path = "/api/v1/pop/queue/" + queue +
              "?wait=true&timeout=60000&autoAck=true&batch=1";
  std::string body;
  write_push(body, queue, "p", payload_of(s.payload_bytes), 1);
  return ping_loop(
    s, watch,
    [&](connection& c) -> awaitable<void> {
      expect(co_await c.post("/api/v1/push", body), 201, "\"queued\"");
    },
    [&](connection& c) -> awaitable<void> {
      expect(co_await c.get(path), 200, "\"messages\":[{");
    });
}

// Counters of as many entities as there are partitions.
outcome run_kv(const settings& s, const rig& watch) {
  outcome out;
  uint64_t calls = 0;
  closed_loop(s, watch, out, [&](connection& c) -> awaitable<uint64_t> {
    auto key = std::to_string(calls++ % s.partitions);
    auto body =
      "{\"operations\":[{\"op\":\"incr\",\"ns\":\"bench\",\"key\":\"" + key +
      "\",\"delta\":1,\"forever\":true}]}";
    expect(co_await c.post("/api/v1/kv", body), 200, "\"applied\":true");
    co_return 1;
  });
  return out;
}

// An operation is a second: the CPU time of one is a millionth of a core.
outcome run_idle(const settings& s, const rig& watch) {
  outcome out;
  watch.begin();
  std::this_thread::sleep_for(std::chrono::duration<double>(s.seconds));
  watch.end();
  out.seconds = s.seconds;
  out.operations = static_cast<uint64_t>(std::lround(s.seconds));
  return out;
}

} // namespace queen::bench
