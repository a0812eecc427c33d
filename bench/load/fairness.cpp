// What a light client sees while others load the broker, and how the broker
// rejects what it cannot serve.

#include "bench/load/scenario.hpp"

#include <future>

#include <sys/resource.h>

namespace queen::bench {

namespace {

/// Single messages at --rate to a queue of its own, timed from when each is
/// due.
outcome run_light_client(settings light) {
  light.workers = 64;
  std::string body;
  write_push(body, fresh_name("light"), "p", payload_of(light.payload_bytes),
             1);
  rig unwatched;
  unwatched.begin = unwatched.end = [] {};
  outcome out;
  double rejected = 0;
  open_loop(light, unwatched, out,
            [&](connection& client) -> awaitable<uint64_t> {
              const auto response = co_await client.post("/api/v1/push", body);
              if (response.status == 429) {
                ++rejected;
                co_return 0;
              }
              expect(response, 201, "queued");
              co_return 1;
            });
  out.extra["light_rejected"] = rejected;
  return out;
}

void raise_file_limit() {
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &files);
}

} // namespace

outcome run_fairness(const settings& options, const rig& watch) {
  raise_file_limit();
  const auto queue = fresh_name("heavy");
  const auto batch = static_cast<uint64_t>(options.batch);
  std::vector<std::string> bodies(options.partitions);
  for (size_t i = 0; i < bodies.size(); ++i)
    write_push(bodies[i], queue, "p" + std::to_string(i),
               payload_of(options.payload_bytes), batch);

  // On its own thread, so that the generator's other work does not delay it.
  std::future<outcome> light;
  auto with_light_client = watch;
  with_light_client.begin = [&] {
    watch.begin();
    light = std::async(std::launch::async, run_light_client, options);
  };
  outcome out, rejections;
  size_t sent = 0;
  closed_loop(options, with_light_client, out,
              [&](connection& client) -> awaitable<uint64_t> {
                const auto start = clock::now();
                const auto& body = bodies[sent++ % bodies.size()];
                const auto response =
                  co_await client.post("/api/v1/push", body);
                if (response.status != 429) {
                  expect(response, 201, "queued");
                  co_return batch;
                }
                rejections.count(1, start);
                co_await sleep_until(clock::now() +
                                     std::chrono::seconds{1}); // Retry-After
                co_return 0;
              });

  const auto light_outcome = light.get();
  const auto& latency = light_outcome.latency;
  out.extra["light_rejected"] = light_outcome.extra.at("light_rejected");
  out.extra["light_p50_us"] = static_cast<double>(latency.percentile(.5));
  out.extra["light_p99_us"] = static_cast<double>(latency.percentile(.99));
  out.extra["rejected_per_s"] =
    static_cast<double>(rejections.operations) / out.seconds;
  if (rejections.operations > 0)
    out.extra["rejection_p99_us"] =
      static_cast<double>(rejections.latency.percentile(.99));
  return out;
}

} // namespace queen::bench
