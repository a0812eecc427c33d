// Utility commands: ping, metrics, bench, version, docs and completion.

#include "config/version.hpp"
#include "net/ctl/command_context.hpp"
#include "net/ctl/commands/bench.hpp"
#include "net/ctl/help.hpp"

#include <fmt/format.h>

#include <cmath>

namespace queen::ctl {

namespace {

constexpr int exit_unhealthy = static_cast<int>(exit_code::failure);

/// Converts one server's /health response to a table row.
json_value health_row(const client::response& response,
                      const client::server& address, double latency_ms,
                      json::AllocatorType& allocator) {
  json_value row{rapidjson::kObjectType};
  auto body = client::read_json(response.body);
  auto text = [&](const char* name) {
    return body ? client::text_at(*body, name) : "";
  };
  auto status = text("status");
  client::set(row, "status",
              status.empty() ? (response.good() ? "healthy" : "unreachable")
                             : status,
              allocator);
  auto disk_full = body && client::find(*body, "raft.storageReady") &&
                   !client::flag_at(*body, "raft.storageReady");
  client::set(row, "database",
              !body       ? "unknown"
              : disk_full ? "full"
                          : "connected",
              allocator);
  client::set(row, "version", text("version"), allocator);
  client::set(row, "latencyMs", json_value{latency_ms}, allocator);
  client::set(row, "latency", fmt::format("{:.1f}ms", latency_ms), allocator);
  client::set(row, "server", address.text(), allocator);
  if (!response.good())
    client::set(row, "reason",
                response.status == 0 ? response.why : text("reason"),
                allocator);
  return row;
}

int ping(command_context& ctx) {
  json rows{rapidjson::kArrayType};
  auto& allocator = rows.GetAllocator();
  bool all_healthy = true;
  for (auto& address : ctx.connect_options().servers) {
    auto options = ctx.connect_options();
    options.servers = {address};
    options.connect.connect_patience = ctx.args.duration("timeout");
    client::request request{"GET", "/health"};
    request.patience = options.connect.connect_patience;
    request.retried = false;
    auto started = client::clock::now();
    auto response = client::client{options}.call(request);
    std::chrono::duration<double, std::milli> elapsed =
      client::clock::now() - started;
    if (command_context::interrupted)
      throw command_error{exit_code::interrupted};
    rows.PushBack(health_row(response, address,
                             std::round(elapsed.count() * 10) / 10, allocator),
                  allocator);
    auto& row = rows[rows.Size() - 1];
    if (!response.good() || client::text_at(row, "status") != "healthy") {
      all_healthy = false;
      ctx.out.warn(fmt::format("{} is {}: {}", address.text(),
                               client::text_at(row, "status"),
                               client::text_at(row, "reason")));
    }
  }
  if (ctx.out.is_table() || rows.Size() != 1)
    ctx.out.list(rows, {{"STATUS", "status", column::state},
                        {"DATABASE", "database"},
                        {"VERSION", "version"},
                        {"LATENCY", "latency"},
                        {"SERVER", "server", column::text, true}});
  else
    ctx.out.object(rows[0], {});
  return all_healthy ? 0 : exit_unhealthy;
}

int metrics(command_context& ctx) {
  if (!ctx.args.enabled("prometheus")) {
    auto response = ctx.get("/metrics");
    ctx.out.object(response.body,
                   {{"Up for", "uptime", column::seconds},
                    {"Requests", "requests.total", column::number},
                    {"Requests/s", "requests.rate", column::number},
                    {"Messages", "messages.total", column::number},
                    {"Messages/s", "messages.rate", column::number},
                    {"Memory", "memory.rss", column::bytes},
                    {"CPU user %", "cpu.user", column::number},
                    {"CPU system %", "cpu.system", column::number},
                    {"Role", "raft.role"},
                    {"Entries behind", "raft.lag", column::number}},
                   response.text);
    return 0;
  }
  auto response = ctx.server().call({"GET", "/metrics/prometheus"});
  if (!response.good())
    throw to_command_error(response);
  ctx.out.text(response.body);
  return 0;
}

int show_version(command_context& ctx) {
  if (ctx.args.enabled("short")) {
    ctx.out.line(version);
    return 0;
  }
  json out{rapidjson::kObjectType};
  auto& allocator = out.GetAllocator();
  client::set(out, "client", version, allocator);
  auto options = ctx.connect_options();
  options.connect.connect_patience = milliseconds{1000};
  client::request request{"GET", "/health"};
  request.patience = milliseconds{1000};
  request.retried = false;
  auto health = client::read_json(client::client{options}.call(request).body);
  client::set(out, "server", health ? client::text_at(*health, "version") : "",
              allocator);
  ctx.out.object(out, {{"queenctl", "client"}, {"broker", "server"}});
  return 0;
}

int docs(command_context& ctx) {
  ctx.out.text(ctx.args.enabled("man") ? manual_page() : markdown_reference());
  return 0;
}

int completion(command_context& ctx) {
  auto script = completion_script(ctx.args.positional(0));
  if (script.empty())
    throw command_error{
      exit_code::usage_error,
      fmt::format("unsupported shell \"{}\"; expected bash, zsh or fish",
                  ctx.args.positional(0))};
  ctx.out.text(script);
  return 0;
}

} // namespace

std::vector<command> utility_commands() {
  return {
    {.name = "ping",
     .help = "Check that the broker is healthy",
     .flags = {{"timeout", flag_type::duration,
                "Maximum time to wait for a response", "5s"}},
     .run = &ping,
     .any_level = true},
    {.name = "metrics",
     .help = "Show node metrics",
     .flags = {{"prometheus", flag_type::none,
                "Print all metrics in Prometheus text format"}},
     .run = &metrics,
     .any_level = true},
    {.name = "bench",
     .help = "Measure throughput and latency on a temporary queue",
     .flags = {{"duration", flag_type::duration, "Duration of each phase",
                "5s"},
               {"connections", flag_type::number,
                "Number of concurrent connections", "8"},
               {"batch", flag_type::number, "Messages per request", "10"},
               {"size", flag_type::number, "Payload size in bytes", "200"}},
     .run = &bench,
     .details = "Runs a push phase, then a pop-and-ack phase. The queue is "
                "deleted afterwards."},
    {.name = "version",
     .help = "Print the client and broker versions",
     .flags = {{"short", flag_type::none, "Print only the client version"}},
     .run = &show_version,
     .any_level = true},
    {.name = "docs",
     .help = "Print the command reference",
     .flags = {{"man", flag_type::none, "Print it as a man page"}},
     .run = &docs,
     .details = "queenctl docs --man | man -l -"},
    {.name = "completion",
     .help = "Print a shell completion script",
     .arguments = "<shell>",
     .run = &completion,
     .details = "source <(queenctl completion bash)\n"
                "source <(queenctl completion zsh)\n"
                "queenctl completion fish | source"},
  };
}

} // namespace queen::ctl
