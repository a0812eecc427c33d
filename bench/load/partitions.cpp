// One message into each of very many partitions, then pushes to any of them:
// what a partition costs that exists and is not in use.

#include "bench/load/scenario.hpp"

#include <random>
#include <thread>

namespace queen::bench {

outcome run_many_partitions(const settings& s, const rig& watch) {
  constexpr uint64_t per_call = 500;
  constexpr int connections = 8;
  outcome out;
  auto queue = fresh_name("many");
  auto resident = watch.resident_bytes();
  auto payload = payload_of(s.payload_bytes);
  uint64_t next = 0;
  std::string body;
  auto start = clock::now();
  until_done(s, connections, [&](connection& c) -> awaitable<uint64_t> {
    if (next == s.partitions)
      co_return 0;
    body.assign("{\"items\":[");
    for (uint64_t i = 0; i < per_call && next < s.partitions; ++i) {
      if (i)
        body.push_back(',');
      append_item(body, queue, "p" + std::to_string(next++), payload);
    }
    body.append("]}");
    expect(co_await c.post("/api/v1/push", body), 201, "\"queued\"");
    co_return 1;
  });
  out.extra["created_per_s"] =
    static_cast<double>(s.partitions) / seconds_since(start);
  // The store sorts the new rows for some seconds more.
  watch.settle();
  std::minstd_rand any{1};
  auto batch = static_cast<uint64_t>(s.batch);
  closed_loop(s, watch, out, [&](connection& c) -> awaitable<uint64_t> {
    auto partition = "p" + std::to_string(any() % s.partitions);
    write_push(body, queue, partition, payload, batch);
    expect(co_await c.post("/api/v1/push", body), 201, "\"queued\"");
    co_return batch;
  });
  // The caches that a busy broker fills are in here, too.
  std::this_thread::sleep_for(std::chrono::seconds(3 * idle_unload_seconds));
  auto grown =
    static_cast<double>(watch.resident_bytes()) - static_cast<double>(resident);
  out.extra["bytes_an_idle_partition"] =
    grown / static_cast<double>(s.partitions);
  return out;
}

} // namespace queen::bench
