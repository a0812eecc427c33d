#include "net/ctl/commands/pop_request.hpp"

#include <algorithm>

namespace queen::ctl {

constexpr milliseconds long_poll_max{60000}; // the broker's limit

client::request make_pop_request(const pop_options& options,
                                 milliseconds wait) {
  auto path = options.queue.empty() ? std::string{"/api/v1/pop"}
              : options.partition.empty()
                ? client::path({"/api/v1/pop/queue/", options.queue})
                : client::path({"/api/v1/pop/queue/", options.queue,
                                "/partition/", options.partition});
  client::query target{path};
  wait = std::min(wait, long_poll_max);
  target.add("namespace", options.namespace_label)
    .add("task", options.task)
    .add("consumerGroup", options.group)
    .add("batch", options.batch)
    .add("partitions", options.max_partitions);
  if (wait.count() > 0)
    target.add("wait", "true").add("timeout", wait.count());
  if (options.auto_ack)
    target.add("autoAck", "true");
  if (options.conflation)
    target.add("conflation", "true");
  target.add("subscriptionMode", options.start_mode)
    .add("subscriptionFrom", options.start_from);
  client::request out{"GET", target};
  out.patience = wait + milliseconds{30000};
  return out;
}

/// Fields are written in a fixed order that is easy to read.
static std::string format_message(const json_value& message) {
  json out{rapidjson::kObjectType};
  auto& allocator = out.GetAllocator();
  auto copy_field = [&](std::string_view name, std::string_view source) {
    if (auto value = client::find(message, source))
      client::set(out, name, client::copy(*value, allocator), allocator);
  };
  copy_field("queue", "queue");
  copy_field("partition", "partition");
  copy_field("transactionId", "transactionId");
  copy_field("partitionId", "partitionId");
  copy_field("createdAt", "createdAt");
  auto attempt =
    static_cast<int64_t>(client::number_at(message, "deliveryAttempt", 1));
  client::set(out, "retryCount", json_value{std::max<int64_t>(0, attempt - 1)},
              allocator);
  client::set(out, "data", json_value{},
              allocator); // also when the payload is null
  copy_field("data", "data");
  copy_field("leaseId", "leaseId");
  copy_field("producerSub", "producerSub");
  copy_field("headers", "headers");
  copy_field("traceId", "traceId");
  // Included so that `ack --batch` does not need --cg.
  if (client::text_at(message, "consumerGroup") != "__QUEUE_MODE__")
    copy_field("consumerGroup", "consumerGroup");
  return client::write_json(out);
}

popped_batch pop_batch(command_context& ctx, const pop_options& options,
                       milliseconds wait, client::client& broker) {
  popped_batch out;
  auto response =
    ctx.check_response(broker.call(make_pop_request(options, wait)));
  out.body = std::move(response.body);
  for (auto& message : client::list_at(out.body, "messages").GetArray())
    out.lines.push_back(format_message(message));
  return out;
}

std::string start_time(command_context& ctx, std::string_view flag) {
  auto text = ctx.args.text(flag);
  if (!text.empty() && text.find_first_not_of("0123456789") != text.npos)
    if (auto age = parse_duration(text))
      return format_iso8601(
        std::max<time_us>(0, wall_clock() - age->count() * 1000));
  auto position = ctx.time_flag(flag);
  return !position ? "" : position->is_end ? "now" : position->iso();
}

} // namespace queen::ctl
