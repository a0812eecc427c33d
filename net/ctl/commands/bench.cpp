#include "net/ctl/commands/bench.hpp"

#include <fmt/format.h>

#include <cmath>

#include <algorithm>
#include <functional>
#include <mutex>
#include <thread>

namespace queen::ctl {

namespace {

struct measurement {
  std::vector<double> latencies_ms; // one per operation
  size_t messages = 0;
  double seconds = 0;

  double percentile(double fraction) const {
    return latencies_ms.empty()
             ? 0
             : latencies_ms[static_cast<size_t>(
                 fraction * static_cast<double>(latencies_ms.size() - 1))];
  }
};

/// Runs one operation and returns the number of messages it processed.
/// Returning 0 stops the worker.
using bench_operation = std::function<size_t(client::client&, size_t worker)>;

measurement measure(command_context& ctx, const bench_operation& operation,
                    std::string_view name) {
  measurement total;
  std::mutex mutex;
  std::exception_ptr first_error;
  auto started = client::clock::now();
  auto deadline = started + ctx.args.duration("duration");
  std::vector<std::thread> workers;
  auto count = std::clamp<int64_t>(ctx.args.number("connections"), 1, 1000);
  for (int64_t i = 0; i < count; ++i)
    workers.emplace_back([&, i] {
      measurement local;
      try {
        client::client broker{ctx.connect_options()};
        while (client::clock::now() < deadline &&
               !command_context::interrupted) {
          auto start = client::clock::now();
          auto moved = operation(broker, static_cast<size_t>(i));
          if (moved == 0)
            break;
          std::chrono::duration<double, std::milli> elapsed =
            client::clock::now() - start;
          local.latencies_ms.push_back(elapsed.count());
          local.messages += moved;
        }
      } catch (...) {
        std::lock_guard lock{mutex};
        first_error = std::current_exception();
      }
      std::lock_guard lock{mutex};
      total.latencies_ms.insert(total.latencies_ms.end(),
                                local.latencies_ms.begin(),
                                local.latencies_ms.end());
      total.messages += local.messages;
    });
  ctx.out.progress(fmt::format("{} …", name));
  for (auto& worker : workers)
    worker.join();
  if (first_error)
    std::rethrow_exception(first_error);
  total.seconds =
    std::chrono::duration<double>(client::clock::now() - started).count();
  std::sort(total.latencies_ms.begin(), total.latencies_ms.end());
  return total;
}

void add_row(json& rows, std::string_view name, const measurement& stats) {
  auto& allocator = rows.GetAllocator();
  json_value row{rapidjson::kObjectType};
  client::set(row, "operation", name, allocator);
  auto put = [&](std::string_view key, double value) {
    client::set(row, key, json_value{std::round(value * 100) / 100}, allocator);
  };
  auto seconds = std::max(stats.seconds, 0.001);
  put("callsPerSecond",
      static_cast<double>(stats.latencies_ms.size()) / seconds);
  put("messagesPerSecond", static_cast<double>(stats.messages) / seconds);
  put("p50Ms", stats.percentile(0.5));
  put("p99Ms", stats.percentile(0.99));
  put("maxMs", stats.percentile(1));
  rows.PushBack(row, allocator);
}

/// Deletes the benchmark queue on every exit path.
struct temporary_queue {
  command_context& ctx;
  std::string name;
  temporary_queue(command_context& owner, std::string queue_name)
    : ctx(owner), name(std::move(queue_name)) {}
  temporary_queue(const temporary_queue&) = delete;
  temporary_queue& operator=(const temporary_queue&) = delete;
  ~temporary_queue() {
    auto options = ctx.connect_options();
    options.connect.stop = nullptr;
    auto response = client::client{options}.call(
      {"DELETE", client::path({"/api/v1/resources/queues/", name})});
    if (!response.good())
      ctx.out.warn(fmt::format("failed to delete benchmark queue {}: {}", name,
                               to_command_error(response).what()));
  }
};

} // namespace

int bench(command_context& ctx) {
  // The first call can throw, and is not thread-safe.
  ctx.connect_options();
  temporary_queue queue{ctx, "queenctl-bench-" + client::new_idempotency_key()};
  auto batch =
    static_cast<size_t>(std::max<int64_t>(1, ctx.args.number("batch")));
  auto payload = client::quoted(
    std::string(static_cast<size_t>(ctx.args.number("size")), 'x'));
  auto push = [&](client::client& broker, size_t worker) {
    std::string body = "{\"items\":[";
    for (size_t i = 0; i < batch; ++i)
      body += fmt::format(R"({}{{"queue":"{}","partition":"{}","payload":{}}})",
                          i ? "," : "", queue.name, worker, payload);
    ctx.check_response(broker.post("/api/v1/push", body + "]}"));
    return batch;
  };
  auto pop_and_ack = [&](client::client& broker, size_t) -> size_t {
    client::query target{client::path({"/api/v1/pop/queue/", queue.name})};
    target.add("batch", static_cast<int64_t>(batch));
    auto response = ctx.check_response(broker.get(target));
    auto& messages = client::list_at(response.body, "messages");
    if (messages.Empty())
      return 0;
    std::string body = R"({"answer":"counts","acknowledgments":[)";
    for (auto& message : messages.GetArray())
      body +=
        fmt::format(R"({}{{"transactionId":{},"partitionId":{},"leaseId":{}}})",
                    &message == messages.Begin() ? "" : ",",
                    client::quoted(client::text_at(message, "transactionId")),
                    client::quoted(client::text_at(message, "partitionId")),
                    client::quoted(client::text_at(message, "leaseId")));
    ctx.check_response(broker.post("/api/v1/ack/batch", body + "]}"));
    return messages.Size();
  };
  json rows{rapidjson::kArrayType};
  add_row(rows, "push", measure(ctx, push, "pushing"));
  if (!command_context::interrupted)
    add_row(rows, "pop+ack", measure(ctx, pop_and_ack, "popping and acking"));
  ctx.out.list(rows, {{"OPERATION", "operation"},
                      {"CALLS/S", "callsPerSecond", column::number},
                      {"MESSAGES/S", "messagesPerSecond", column::number},
                      {"P50 MS", "p50Ms", column::number},
                      {"P99 MS", "p99Ms", column::number},
                      {"MAX MS", "maxMs", column::number}});
  return command_context::interrupted ? static_cast<int>(exit_code::interrupted)
                                      : 0;
}

} // namespace queen::ctl
