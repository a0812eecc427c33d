// `queenctl work`: a worker whose handler is an HTTP endpoint.

#include "net/ctl/command_context.hpp"
#include "net/ctl/work/circuit_breaker.hpp"
#include "net/ctl/work/endpoint_response.hpp"
#include "net/ctl/work/webhook.hpp"
#include "net/sdk/cpp/src/output_ids.hpp"
#include "net/sdk/cpp/src/wire.hpp"

#include <fmt/format.h>

#include <csignal>

namespace queen::ctl {

namespace {

std::string worker_group(const command_context& ctx) {
  return ctx.args.text("cg").empty() ? "__QUEUE_MODE__" : ctx.args.text("cg");
}

using namespace std::chrono_literals;

/// Sends messages to the endpoint and prints the outcomes. The worker's threads
/// share it.
class dispatcher {
public:
  dispatcher(command_context& ctx, endpoint destination)
    : ctx_(ctx), endpoint_(std::move(destination)),
      timeout_(ctx.args.duration("timeout")), has_state_(ctx.args.has("state")),
      commits_steps_(has_state_ || ctx.args.enabled("steps")) {}

  circuit_breaker breaker;
  /// Ends the requests that have timed out. The others may still commit.
  std::atomic<bool> is_stopping{false};

  void before_pop(int slot, const std::stop_token& stop) {
    slot_ = slot;
    breaker.wait_for_turn(slot, stop);
  }

  void handle(const sdk::message& input, sdk::step& step) {
    auto state = has_state_ ? step.state().value_or("null") : "";
    auto request =
      webhook_request(endpoint_, input, step.key(), state, now_s());
    auto admission = breaker.admit(input.id);
    bool is_denied = admission.type == circuit_breaker::admission::kind::denied;
    record(input, {client::clock::now(), 0, is_denied});
    if (is_denied)
      throw sdk::retry_after{admission.delay, "the endpoint is unavailable"};
    const auto timely = send(std::move(request), step, [&, slot = slot_] {
      breaker.set_overdue(slot, true);
      breaker.report(admission, input.id, attempt_result::rejected, {});
      warn(fmt::format("the request for message {} has timed out; {}/{} gets "
                       "no other request until the endpoint ends this one",
                       input.id, input.queue, input.partition));
    });
    if (!timely) // the worker has already failed the message
      return breaker.set_overdue(slot_, false);
    const auto& response = *timely;
    if (std::lock_guard lock{mutex_}; attempts_.contains(input.lease_id))
      attempts_.at(input.lease_id).status = response.status;
    auto pause = requested_pause(response, now_s());
    auto verdict =
      breaker.report(admission, input.id, classify_attempt(response), pause);
    if (verdict.begins_outage)
      warn(fmt::format(
        "the endpoint is unavailable ({}); probing with one message at a time",
        describe_failure(response)));
    if (verdict.is_stalled)
      warn(fmt::format(
        "message {} in {}/{} keeps failing ({}) and blocks its partition. This "
        "looks like an outage, so it spends no retry. If the message is the "
        "cause, make the endpoint respond to it with 500, or set --timeout "
        "below the proxy's timeout; both spend retries",
        input.id, input.queue, input.partition, describe_failure(response)));
    throw_unless_success(response, verdict, pause);
    if (!commits_steps_)
      return;
    auto result =
      parse_endpoint_step(response, has_state_, {group_, input, false});
    if (result.changes_state)
      step.set_state(result.state);
    step.include(result.operations);
  }

  void on_event(const sdk::worker_event& event) {
    if (event.type == sdk::worker_event::kind::connection)
      return warn(event.detail);
    auto& input = *event.input;
    std::lock_guard lock{mutex_};
    auto entry = attempts_.extract(input.lease_id);
    // Without an entry no request was sent, so report only failures.
    if (entry ? entry.mapped().skipped : event.status == sdk::ack_status::retry)
      return;
    print(input, entry ? entry.mapped() : attempt_record{client::clock::now()},
          outcome_name(event));
  }

  void warn(const std::string& text) {
    std::lock_guard lock{mutex_};
    ctx_.out.warn(text);
  }

private:
  struct attempt_record {
    client::clock::time_point began;
    int status = 0;
    bool skipped = false; // by the breaker
  };

  static int64_t now_s() { return wall_clock() / 1'000'000; }

  static std::string describe_failure(const client::response& response) {
    return response.status == 0 ? response.why
                                : fmt::format("HTTP {}", response.status);
  }

  static std::string_view outcome_name(const sdk::worker_event& event) {
    using kind = sdk::worker_event::kind;
    if (event.type == kind::committed)
      return "completed";
    if (event.type == kind::dead_lettered)
      return "dlq";
    if (event.type == kind::lease_lost)
      return "lease_lost";
    return event.status == sdk::ack_status::retry ? "retry" : "failed";
  }

  /// Needs `mutex_`.
  void print(const sdk::message& input, const attempt_record& attempt,
             std::string_view outcome) {
    sdk::object_builder line;
    line.text("queue", input.queue)
      .text("partition", input.partition)
      .text("id", input.id)
      .number("deliveryAttempt", input.delivery_attempt)
      .json("status",
            attempt.status == 0 ? "null" : std::to_string(attempt.status))
      .text("outcome", outcome)
      .number("tookMs", (client::clock::now() - attempt.began) / 1ms);
    try {
      ctx_.out.json_line(line.finish());
      ctx_.out.flush();
    } catch (const command_error&) {
      command_context::interrupted = true; // stdout was closed
    }
  }

  void record(const sdk::message& input, attempt_record attempt) {
    std::lock_guard lock{mutex_};
    // After a version conflict, the worker runs the step again under its lease.
    if (auto earlier = attempts_.find(input.lease_id);
        earlier != attempts_.end())
      print(input, earlier->second, "retry");
    attempts_.insert_or_assign(input.lease_id, attempt);
  }

  /// After the timeout, calls `on_timeout` on another thread, and returns
  /// nothing. The request stays open, because only its end shows that the
  /// endpoint has stopped working on the message.
  std::optional<client::response>
  send(client::request request, const sdk::step& step,
       const std::function<void()>& on_timeout) {
    constexpr auto overdue_max = 1h;
    // Connecting must end before the timeout, so that it spends no retry.
    thread_local client::connection connection{
      endpoint_.server,
      {.connect_patience = std::min<milliseconds>(5s, timeout_ / 2),
       .probes_server = true}};
    std::atomic<bool> aborted{false}, is_overdue{false};
    request.stop = &aborted;
    request.is_superseded = [&] { return is_overdue && is_stopping; };
    request.patience = timeout_ + overdue_max;
    request.response_bytes_max = step_body_bytes_max;
    const auto on_abort = [&] {
      if (step.why_aborted() != sdk::abort_reason::timeout) {
        aborted = true;
        return;
      }
      is_overdue = true;
      on_timeout();
    };
    std::optional<client::response> response;
    {
      const std::stop_callback registration{step.stop_token(), on_abort};
      response = connection.send(request);
    }
    if (is_overdue)
      response.reset();
    return response;
  }

  // Each slot has a thread of its own, which ends with the command.
  static inline thread_local int slot_ = 0;

  command_context& ctx_;
  const std::string group_ = worker_group(ctx_);
  const endpoint endpoint_;
  const milliseconds timeout_;
  const bool has_state_;
  const bool commits_steps_;
  std::mutex mutex_; // guards the attempts and the output
  std::map<std::string, attempt_record> attempts_; // by lease, until settled
};

endpoint endpoint_from_flags(command_context& ctx) {
  if (!ctx.args.has("url"))
    throw command_error{exit_code::usage_error, "--url is required"};
  auto destination = parse_endpoint_url(ctx.args.text("url"));
  for (auto& text : ctx.args.texts("header")) {
    auto [name, value] = parse_endpoint_header(text);
    auto& joined = destination.headers[name];
    joined += (joined.empty() ? "" : ", ") + value;
  }
  if (ctx.args.has("secret-file"))
    destination.signing_keys =
      parse_signing_keys(read_file(ctx.args.text("secret-file")));
  return destination;
}

sdk::worker_options worker_options_from_flags(command_context& ctx) {
  auto concurrency = ctx.args.number("concurrency");
  if (concurrency < 1 || concurrency > 256)
    throw command_error{exit_code::usage_error,
                        "--concurrency must be between 1 and 256"};
  auto timeout = ctx.args.duration("timeout");
  if (timeout < 1s || timeout > 1h)
    throw command_error{exit_code::usage_error,
                        "--timeout must be between 1s and 1h"};
  if (ctx.args.has("state-ttl") && !ctx.args.has("state"))
    throw command_error{exit_code::usage_error, "--state-ttl requires --state"};
  if (ctx.args.has("where") && ctx.args.text("cg").empty())
    throw command_error{exit_code::usage_error, "--where requires --cg"};
  if (ctx.args.has("token-file") && ctx.args.has("token"))
    throw command_error{exit_code::usage_error,
                        "--token and --token-file exclude each other"};
  sdk::worker_options options;
  options.group = worker_group(ctx);
  options.from = ctx.args.text("from-mode");
  options.where = ctx.args.text("where");
  if (ctx.args.has("state"))
    options.state = sdk::state_options{
      ctx.args.text("state"),
      ctx.args.has("state-ttl")
        ? sdk::expiry{std::chrono::seconds{ctx.args.whole_seconds("state-ttl")}}
        : sdk::forever};
  options.concurrency = static_cast<int>(concurrency);
  options.batch = 1; // the next request waits for this one's commit
  options.timeout = timeout;
  options.grace = timeout + options.lease;
  options.commit_timeout.reset();
  options.dead_letter_oversized = false;
  options.handle_signals = false;
  return options;
}

/// A file is read for every request, so that its token can be replaced at any
/// time. While it is being rewritten, the previous token stays in use.
std::function<std::string()> broker_token(command_context& ctx) {
  auto& connect = ctx.connect_options();
  if (!connect.reload_token && connect.token.empty())
    return {};
  if (!connect.reload_token)
    return [token = connect.token] { return token; };
  return [reload = connect.reload_token, token = connect.token,
          mutex = std::make_shared<std::mutex>()]() mutable {
    auto fresh = reload();
    std::lock_guard lock{*mutex};
    if (fresh)
      token = *fresh;
    return token;
  };
}

sdk::client broker_client(command_context& ctx, dispatcher& messages) {
  auto& connect = ctx.connect_options();
  return sdk::client{
    {.urls = {ctx.server_name()},
     .token = broker_token(ctx),
     .insecure = connect.connect.insecure,
     .ca_file = connect.connect.ca_file,
     .logger = [&messages](const std::string& text) { messages.warn(text); }}};
}

void run_until_interrupted(command_context& ctx, sdk::worker& worker,
                           dispatcher& messages) {
  // Fail fast if the broker is unreachable at startup, because the address may
  // be wrong. The worker waits for a node that is not ready.
  auto options = ctx.connect_options();
  options.level = nullptr;
  if (auto response = client::client{options}.get("/auth/me");
      response.status == 0)
    throw to_command_error(response);
  std::jthread watcher{[&](const std::stop_token& done) {
    while (!done.stop_requested() && !command_context::interrupted &&
           worker.health().state < sdk::worker_health::phase::stopping)
      std::this_thread::sleep_for(50ms);
    messages.is_stopping = true;
    worker.stop();
  }};
  worker.run();
}

int work(command_context& ctx) {
  auto options = worker_options_from_flags(ctx);
  dispatcher messages{ctx, endpoint_from_flags(ctx)};
  options.on_event = std::bind_front(&dispatcher::on_event, &messages);
  options.before_pop = std::bind_front(&dispatcher::before_pop, &messages);
  try {
    sdk::worker worker{broker_client(ctx, messages), ctx.args.positional(0),
                       std::move(options),
                       std::bind_front(&dispatcher::handle, &messages)};
    run_until_interrupted(ctx, worker, messages);
  } catch (const std::invalid_argument& invalid) {
    throw command_error{
      exit_code::usage_error,
      fmt::format("invalid --state or --state-ttl: {}", invalid.what())};
  } catch (const sdk::error& failure) {
    auto status = failure.status();
    throw command_error{status == 401 || status == 403 ? exit_code::unauthorized
                        : status == 400                ? exit_code::usage_error
                                                       : exit_code::failure,
                        failure.what()};
  } catch (const command_error& failure) {
    if (failure.code != exit_code::interrupted)
      throw;
  }
  return command_context::last_signal == SIGINT
           ? static_cast<int>(exit_code::interrupted)
           : 0;
}

} // namespace

std::vector<command> work_commands() {
  return {
    {.name = "work",
     .help = "Deliver messages to an HTTP endpoint and commit its responses",
     .arguments = "<queue>",
     .flags = {{"url", flag_type::text, "HTTP or HTTPS endpoint (required)"},
               {"cg", flag_type::group,
                "Consumer group; without it the default group is used"},
               {"from-mode", flag_type::text, "Start position of a new group",
                "", 0, "", "all new new-only"},
               {"where", flag_type::text,
                "Filter expression of the group, such as data.total > 100"},
               {"concurrency", flag_type::number,
                "Number of concurrent requests, from 1 to 256", "8"},
               {"timeout", flag_type::duration,
                "Request timeout, from 1s to 1h", "30s"},
               {"header", flag_type::text,
                "Header to add to each request, as name:value (repeatable)", "",
                0, "", "", true},
               {"secret-file", flag_type::file,
                "File with one or two whsec_ secrets for signing requests"},
               {"token-file", flag_type::file,
                "File with the broker's token, which may be replaced while the "
                "command runs"},
               {"steps", flag_type::none,
                "Commit the pushes, KV writes and timers in each response"},
               {"state", flag_type::text,
                "KV namespace for per-partition state; implies --steps"},
               {"state-ttl", flag_type::duration,
                "Time to live of the state after its last write; without it "
                "the state never expires"}},
     .run = &work,
     .details =
       "queenctl work orders --cg billing --url http://127.0.0.1:8080/orders"}};
}

} // namespace queen::ctl
