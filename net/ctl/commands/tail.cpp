#include "net/ctl/commands/tail.hpp"

#include "net/ctl/commands/log_reader.hpp"
#include "net/ctl/commands/pop_request.hpp"

#include <fmt/format.h>

#include <exception>
#include <mutex>
#include <thread>

namespace queen::ctl {

namespace {

/// Deletes the temporary group on every exit path, because an abandoned cursor
/// would block retention.
class tail_group_guard {
public:
  tail_group_guard(command_context& ctx, std::string queue)
    : ctx_(ctx), queue_(std::move(queue)) {}
  tail_group_guard(const tail_group_guard&) = delete;
  tail_group_guard& operator=(const tail_group_guard&) = delete;
  ~tail_group_guard() {
    auto options = ctx_.connect_options();
    options.connect.stop = nullptr; // must also run after Ctrl-C
    options.patience = milliseconds{5000};
    options.on_wait = nullptr;
    client::client broker{options};
    auto response = broker.call(
      {"DELETE", client::path({"/api/v1/consumer-groups/", temporary_tail_group,
                               "/queues/", queue_})});
    if (!response.good())
      ctx_.out.warn(fmt::format(
        "failed to delete consumer group {}, which blocks retention on \"{}\": "
        "{}. Delete it with an admin token: queenctl cg delete {}",
        temporary_tail_group, queue_, to_command_error(response).what(),
        temporary_tail_group));
  }

private:
  command_context& ctx_;
  std::string queue_;
};

struct tail_progress {
  std::mutex lock; // guards all fields and the output
  int64_t printed = 0;
  int64_t remaining = 0; // part of --limit not yet claimed by a reader
  std::exception_ptr first_error;
};

/// A crashed run may have left the temporary group behind. Moves it to the
/// requested start position.
void reset_leftover_group(command_context& ctx, const pop_options& options) {
  auto group =
    ctx.get(client::path({"/api/v1/consumer-groups/", temporary_tail_group}));
  if (!group.body.IsObject())
    return;
  const auto positions = group.body.FindMember(options.queue);
  if (positions == group.body.MemberEnd() ||
      client::list_at(positions->value, "partitions").Empty())
    return;
  auto body = options.start_mode == "new" || options.start_from == "now"
                ? std::string{R"({"toEnd":true})"}
                : fmt::format(R"({{"timestamp":"{}"}})",
                              options.start_mode == "all" ? format_iso8601(0)
                                                          : options.start_from);
  ctx.post(client::path({"/api/v1/consumer-groups/", temporary_tail_group,
                         "/queues/", options.queue, "/seek"}),
           body);
}

void ack_batch(command_context& ctx, client::client& broker,
               const popped_batch& batch, const std::string& group) {
  std::string body = "{\"consumerGroup\":" + client::quoted(group) +
                     ",\"answer\":\"counts\",\"acknowledgments\":[";
  bool first = true;
  for (auto& message : client::list_at(batch.body, "messages").GetArray()) {
    auto text = [&](const char* name) {
      return client::quoted(client::text_at(message, name));
    };
    body +=
      fmt::format(R"({}{{"transactionId":{},"partitionId":{},"leaseId":{}}})",
                  first ? "" : ",", text("transactionId"), text("partitionId"),
                  text("leaseId"));
    first = false;
  }
  client::request request{"POST", "/api/v1/ack/batch", body + "]}"};
  request.grace = shutdown_grace;
  auto response = ctx.check_response(broker.call(std::move(request)));
  if (client::number_at(response.body, "failed") > 0)
    ctx.out.warn("ack failed, so these messages will be redelivered: " +
                 client::text_at(response.body, "error"));
}

/// How long to wait without a message before exiting.
milliseconds idle_limit(command_context& ctx) {
  if (ctx.args.has("idle-millis"))
    return milliseconds{ctx.args.number("idle-millis")};
  return ctx.args.enabled("follow") ? milliseconds::max() : milliseconds{0};
}

/// Without a group: prints messages and changes nothing in the broker.
void read_only(command_context& ctx, const pop_options& selection,
               tail_progress& progress) {
  log_reader reader{ctx, selection};
  auto idle = idle_limit(ctx);
  auto last_message_at = client::clock::now();
  auto wait = milliseconds{0};
  while (!command_context::interrupted &&
         progress.printed < progress.remaining) {
    auto lines = reader.read(wait);
    for (auto& line : lines)
      if (progress.printed < progress.remaining) {
        ctx.out.json_line(line);
        ++progress.printed;
      }
    ctx.out.flush();
    auto now = client::clock::now();
    if (!lines.empty())
      last_message_at = now;
    auto idle_time =
      std::chrono::duration_cast<milliseconds>(now - last_message_at);
    if (lines.empty() && idle_time >= idle)
      return;
    wait = idle - idle_time;
  }
}

/// One of several concurrent consumers, each with its own connection.
void consume(command_context& ctx, pop_options options,
             tail_progress& progress) {
  client::client broker{ctx.connect_options()};
  auto idle = idle_limit(ctx);
  auto wait = ctx.args.duration("timeout");
  auto last_message_at = client::clock::now();
  auto batch = options.batch;
  for (;;) {
    {
      std::lock_guard held{progress.lock};
      if (command_context::interrupted || progress.remaining == 0)
        return;
      options.batch = std::min(batch, progress.remaining);
      progress.remaining -= options.batch;
    }
    auto idle_time = std::chrono::duration_cast<milliseconds>(
      client::clock::now() - last_message_at);
    auto popped = pop_batch(
      ctx, options, std::min(wait, std::max(idle - idle_time, milliseconds{0})),
      broker);
    auto count = static_cast<int64_t>(popped.lines.size());
    {
      std::lock_guard held{progress.lock};
      for (auto& line : popped.lines)
        ctx.out.json_line(line);
      ctx.out.flush();
      progress.printed += count;
      progress.remaining += options.batch - count;
    }
    if (count > 0) {
      if (!options.auto_ack)
        ack_batch(ctx, broker, popped, options.group);
      last_message_at = client::clock::now();
    } else if (idle != milliseconds::max() &&
               client::clock::now() - last_message_at >= idle) {
      return;
    }
  }
}

pop_options pop_options_from_flags(command_context& ctx) {
  pop_options out;
  out.queue = ctx.args.positional(0);
  out.partition = ctx.args.text("partition");
  out.group = ctx.args.text("cg");
  out.batch = std::max<int64_t>(1, ctx.args.number("batch"));
  out.max_partitions = ctx.args.number("max-partitions");
  out.auto_ack = ctx.args.enabled("auto-ack");
  out.conflation = ctx.args.enabled("conflation");
  if (ctx.args.has("from") || ctx.args.has("since")) {
    out.start_from = start_time(ctx, ctx.args.has("from") ? "from" : "since");
    if (out.start_from == "now")
      out.start_mode = "new";
    if (out.start_from == format_iso8601(0))
      out.start_mode = "all";
    if (!out.start_mode.empty())
      out.start_from.clear();
  } else {
    // The default group can only start at the oldest message.
    const bool skips_backlog =
      ctx.args.enabled("follow") && out.group != "__QUEUE_MODE__";
    out.start_mode = skips_backlog ? "new" : "all";
  }
  return out;
}

} // namespace

int tail(command_context& ctx) {
  auto options = pop_options_from_flags(ctx);
  ctx.server(); // validates the connection flags before any thread starts
  std::optional<tail_group_guard> guard;
  if (options.group == temporary_tail_group) {
    reset_leftover_group(ctx, options);
    guard.emplace(ctx, options.queue);
  }
  broken_pipe_watcher watcher;
  tail_progress progress;
  auto limit = ctx.args.number("limit");
  progress.remaining = limit > 0 ? limit : INT64_MAX;
  std::vector<std::thread> readers;
  auto count = options.group.empty()
                 ? 1
                 : std::max<int64_t>(1, ctx.args.number("concurrency"));
  for (int64_t i = 0; i < count; ++i)
    readers.emplace_back([&] {
      try {
        if (options.group.empty())
          read_only(ctx, options, progress);
        else
          consume(ctx, options, progress);
      } catch (...) {
        std::lock_guard held{progress.lock};
        if (!progress.first_error)
          progress.first_error = std::current_exception();
        command_context::interrupted = true; // wakes the other readers
      }
    });
  for (auto& reader : readers)
    reader.join();
  try {
    if (progress.first_error)
      std::rethrow_exception(progress.first_error);
  } catch (const command_error& failure) {
    if (failure.code != exit_code::interrupted)
      throw;
  }
  return progress.printed == 0 && !command_context::interrupted
           ? static_cast<int>(exit_code::nothing_to_do)
           : 0;
}

} // namespace queen::ctl
