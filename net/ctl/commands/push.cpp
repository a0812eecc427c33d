#include "net/ctl/commands/push.hpp"

#include "net/ctl/encoding.hpp"
#include "net/sdk/cpp/src/delayed_push.hpp"
#include "net/sdk/cpp/src/split_push.hpp"

#include <fmt/format.h>

#include <algorithm>

#include <unistd.h>

namespace queen::ctl {

namespace {

constexpr size_t request_bytes_max = 8U << 20U; // below the broker's limit

sdk::timer timer_from_item(client::json_view item, milliseconds delay,
                           const std::string& location) {
  sdk::new_message message{.data = std::string{item["payload"].text()},
                           .partition = item["partition"].string(),
                           .transaction_id = item["transactionId"].string(),
                           .trace_id = item["traceId"].string(),
                           .delay = delay};
  if (!item["headers"].is_null() && !item["headers"].is_object())
    throw command_error{exit_code::usage_error,
                        location + ": headers must be an object"};
  for (auto& [name, value] : item["headers"].members())
    message.headers[name] = value.string();
  try {
    return sdk::delayed_timer(std::move(message));
  } catch (const std::invalid_argument& problem) {
    throw command_error{exit_code::usage_error,
                        location + ": " + problem.what()};
  }
}

/// Batches messages into push requests and counts the results.
class push_batcher {
public:
  explicit push_batcher(command_context& ctx)
    : ctx_(ctx), batch_(static_cast<size_t>(
                   std::max<int64_t>(1, ctx.args.number("batch")))),
      dry_run_(ctx.args.enabled("dry-run")) {
    if (!ctx.args.text("transaction-id").empty())
      batch_ =
        std::max<size_t>(batch_, 2); // detect a second message before sending
    for (auto& header : ctx.args.texts("header")) {
      auto separator = header.find_first_of("=:");
      if (separator == 0 || separator == header.npos)
        throw command_error{
          exit_code::usage_error,
          fmt::format("--header must be name=value; got \"{}\"", header)};
      client::set(headers_, header.substr(0, separator),
                  header.substr(separator + 1), headers_.GetAllocator());
    }
  }

  void add(const std::string& text, const std::string& location) {
    auto item = ctx_.args.enabled("wrapped")
                  ? item_from_message(text, location)
                  : item_from_payload(text, location);
    if (!ctx_.args.text("transaction-id").empty() && messages_read_ > 0)
      throw command_error{
        exit_code::usage_error,
        "--transaction-id is valid only for a single message; further messages "
        "would be dropped as duplicates"};
    ++messages_read_;
    std::optional<sdk::timer> timer;
    if (ctx_.args.has("delay"))
      timer = timer_from_item(client::json_view{item},
                              ctx_.args.duration("delay"), location);
    if (dry_run_) {
      ctx_.out.json_line(item);
      return;
    }
    if (timer) {
      if (!delayed_.has_room_for(*timer))
        send();
      delayed_.add(ctx_.args.positional(0), *timer);
    } else {
      if (body_.size() + item.size() > request_bytes_max)
        send();
      body_ += (buffered_ == 0 ? "" : ",") + item;
    }
    if (++buffered_ >= std::min(batch_, sdk::push_items_max) ||
        body_.size() > request_bytes_max)
      send();
  }

  /// Adds the elements of an array, as list commands print it. Lists are newest
  /// first, so offsets restore each partition's order if all elements have one.
  void add_array(const std::string& text, const std::string& location) {
    const auto array = parse(text, location);
    std::vector<const json_value*> messages;
    bool have_offsets = true;
    for (auto& message : array.GetArray()) {
      messages.push_back(&message);
      have_offsets = have_offsets && client::find(message, "offset") != nullptr;
    }
    if (have_offsets)
      std::stable_sort(messages.begin(), messages.end(), [](auto a, auto b) {
        return client::number_at(*a, "offset") <
               client::number_at(*b, "offset");
      });
    for (auto message : messages) {
      if (command_context::interrupted)
        return;
      add(client::write_json(*message),
          fmt::format("{}, element {}", location, message - array.Begin() + 1));
    }
  }

  void send() {
    if (buffered_ == 0)
      return;
    const auto results = delayed_.empty() ? send_items() : send_timers();
    for (auto& result : results.GetArray()) {
      auto status = client::text_at(result, "status");
      if (status == "queued")
        ++queued;
      else if (status == "duplicate")
        ++duplicate;
      else {
        ++failed;
        ctx_.out.warn(client::text_at(result, "error"));
      }
      if (ctx_.out.is_format_explicit() && !ctx_.out.is_table())
        results_.PushBack(client::copy(result, results_.GetAllocator()),
                          results_.GetAllocator());
    }
    body_.clear();
    delayed_ = {};
    buffered_ = 0;
    ctx_.out.progress(fmt::format("{} messages pushed", queued + duplicate));
  }

  int finish() {
    send();
    if (messages_read_ == 0)
      return ctx_.nothing_to_do("no messages in the input; nothing was pushed");
    if (dry_run_) {
      ctx_.out.note(fmt::format("would push {} to \"{}\"",
                                count_text(messages_read_),
                                ctx_.args.positional(0)));
      return 0;
    }
    if (ctx_.out.is_format_explicit() && !ctx_.out.is_table())
      ctx_.out.list(results_, {});
    else
      ctx_.out.outcome(
        fmt::format(
          "pushed {} to \"{}\"{}", count_text(queued), ctx_.args.positional(0),
          duplicate ? fmt::format(", {} skipped as duplicate", duplicate) : ""),
        results_);
    return failed > 0 ? static_cast<int>(exit_code::failure) : 0;
  }

  size_t pushed() const { return queued + duplicate; }

private:
  json send_items() {
    client::request request{"POST", "/api/v1/push",
                            "{\"items\":[" + body_ + "]}"};
    request.grace = shutdown_grace;
    request.full_queue_patience = ctx_.args.has("full-timeout")
                                    ? ctx_.args.duration("full-timeout")
                                    : milliseconds::max();
    return ctx_.send(std::move(request)).body;
  }

  /// Returns results in the form of a push.
  json send_timers() {
    auto request = delayed_.request();
    request.grace = shutdown_grace;
    const auto response = ctx_.server().call(std::move(request));
    ctx_.check_response(response);
    json rows{rapidjson::kArrayType};
    auto& allocator = rows.GetAllocator();
    for (auto& result : delayed_.results(response)) {
      json_value row{rapidjson::kObjectType};
      client::set(row, "status", result.duplicate ? "duplicate" : "queued",
                  allocator);
      client::set(row, "transactionId", result.transaction_id, allocator);
      client::set(row, "jobName", result.job_name, allocator);
      rows.PushBack(row, allocator);
      if (ctx_.args.has("data"))
        ctx_.out.note(fmt::format("scheduled as \"{}\"", result.job_name));
    }
    return rows;
  }

  static std::string count_text(size_t count) {
    return fmt::format("{} message{}", count, count == 1 ? "" : "s");
  }

  static json parse(const std::string& text, const std::string& location) {
    std::string reason;
    auto out = client::read_json(text, &reason);
    if (!out)
      throw command_error{
        exit_code::usage_error,
        fmt::format("{}: invalid JSON: {}", location, reason)};
    return std::move(*out);
  }

  std::string partition_for(const json_value& data,
                            const std::string& location) {
    auto key = ctx_.args.text("partition-key");
    if (key.empty())
      return ctx_.args.text("partition");
    std::string_view names = key;
    names.remove_prefix(std::min(names.find_first_not_of("$."), names.size()));
    auto value = client::find(data, names);
    if (!value)
      throw command_error{
        exit_code::usage_error,
        fmt::format("{}: missing field \"{}\" required by --partition-key",
                    location, names)};
    auto partition = client::text_of(*value);
    if (partition.empty())
      throw command_error{
        exit_code::usage_error,
        fmt::format("{}: field \"{}\" is empty and cannot be a partition name",
                    location, names)};
    return partition;
  }

  std::string item_from_payload(const std::string& text,
                                const std::string& location) {
    auto data = parse(text, location);
    auto out = "{\"queue\":" + client::quoted(ctx_.args.positional(0));
    auto add = [&](std::string_view name, const std::string& value) {
      if (!value.empty())
        out += fmt::format(",\"{}\":{}", name, client::quoted(value));
    };
    add("partition", partition_for(data, location));
    add("transactionId", ctx_.args.text("transaction-id"));
    add("traceId", ctx_.args.text("trace-id"));
    if (!headers_.ObjectEmpty())
      out += ",\"headers\":" + client::write_json(headers_);
    // Pass the payload through verbatim unless it spans several lines.
    return out + ",\"payload\":" +
           (!text.contains('\n') ? text : client::write_json(data)) + "}";
  }

  /// Accepts a line of `pop` output or an item of POST /api/v1/push.
  std::string item_from_message(const std::string& text,
                                const std::string& location) {
    auto message = parse(text, location);
    auto member = [&](const char* name) -> json_value* {
      if (!message.IsObject())
        return nullptr;
      auto field = message.FindMember(name);
      return field == message.MemberEnd() ? nullptr : &field->value;
    };
    auto data = member("payload") ? member("payload") : member("data");
    if (!data)
      throw command_error{
        exit_code::usage_error,
        fmt::format("{}: --wrapped requires a \"data\" or \"payload\" field",
                    location)};
    json out{rapidjson::kObjectType};
    auto& allocator = out.GetAllocator();
    client::set(out, "queue", ctx_.args.positional(0), allocator);
    for (auto name : {"partition", "transactionId", "traceId", "headers"})
      if (auto value = member(name); value && !value->IsNull())
        client::set(out, name, client::copy(*value, allocator), allocator);
    for (auto& header : headers_.GetObject()) {
      if (!out.HasMember("headers"))
        client::set(out, "headers", json_value{rapidjson::kObjectType},
                    allocator);
      if (!out["headers"].IsObject())
        throw command_error{exit_code::usage_error,
                            location + ": headers must be an object"};
      client::set(out["headers"], client::text_of(header.name),
                  client::text_of(header.value), allocator);
    }
    auto partition = partition_for(*data, location);
    for (auto& [name, value] :
         {std::pair<std::string, std::string>{"partition", partition},
          {"transactionId", ctx_.args.text("transaction-id")},
          {"traceId", ctx_.args.text("trace-id")}})
      if (!value.empty())
        client::set(out, name, value, allocator);
    client::set(out, "payload", client::copy(*data, allocator), allocator);
    return client::write_json(out);
  }

  command_context& ctx_;
  size_t batch_;
  bool dry_run_;
  std::string body_;
  sdk::delayed_batch delayed_;
  size_t buffered_ = 0; // in body_ or delayed_
  size_t messages_read_ = 0;
  json headers_{rapidjson::kObjectType};
  json results_{rapidjson::kArrayType};

public:
  size_t queued = 0, duplicate = 0, failed = 0;
};

bool is_uuid(std::string_view text) {
  constexpr std::string_view shape = "00000000-0000-0000-0000-000000000000";
  return std::equal(text.begin(), text.end(), shape.begin(), shape.end(),
                    [](unsigned char actual, char expected) {
                      return expected == '-' ? actual == '-'
                                             : std::isxdigit(actual) != 0;
                    });
}

void check_push_flags(const command_context& ctx) {
  ctx.reject_together("data", "file");
  ctx.reject_together("partition", "partition-key");
  if (auto id = ctx.args.text("trace-id"); !id.empty() && !is_uuid(id))
    throw command_error{
      exit_code::usage_error,
      "--trace-id must be a UUID; pass any other id with --header"};
}

} // namespace

int push(command_context& ctx) {
  check_push_flags(ctx);
  push_batcher batcher{ctx};
  if (ctx.args.has("data")) {
    batcher.add(decode_text(ctx.args.text("data"), "--data"), "--data");
    return batcher.finish();
  }
  auto name = ctx.args.text("file");
  if (name == "-" && ::isatty(0) != 0)
    ctx.out.note("reading one JSON value per line from the terminal; press "
                 "Ctrl-D to finish");
  line_reader lines{name};
  try {
    std::string line;
    while (!command_context::interrupted && lines.next_json(line)) {
      auto newlines =
        static_cast<size_t>(std::count(line.begin(), line.end(), '\n'));
      auto location = fmt::format("line {}", lines.number() - newlines);
      const bool is_array = line[line.find_first_not_of(" \t")] == '[';
      if (is_array && ctx.args.enabled("wrapped")) {
        batcher.add_array(line, location);
        continue;
      }
      if (is_array && newlines > 0)
        throw command_error{
          exit_code::usage_error,
          location +
            " starts a multi-line array. Pipe it through jq -c '.[]' for one "
            "message per element, or jq -c for a single message."};
      batcher.add(line, location);
    }
    auto status = batcher.finish();
    return command_context::interrupted
             ? static_cast<int>(exit_code::interrupted)
             : status;
  } catch (const command_error&) {
    if (batcher.pushed() > 0)
      ctx.out.warn(fmt::format("{} messages were pushed before the error",
                               batcher.pushed()));
    throw;
  }
}

} // namespace queen::ctl
