// `queenctl work`: a worker whose handler is an HTTP endpoint.

#include "net/client/ctl/job.hpp"
#include "net/client/ctl/work/circuit_breaker.hpp"
#include "net/client/ctl/work/endpoint_response.hpp"
#include "net/client/ctl/work/webhook.hpp"
#include "net/client/sdk/wire.hpp"

#include <fmt/format.h>

#include <csignal>

namespace queen::ctl {

namespace {

using namespace std::chrono_literals;

/// Sends messages to the endpoint and prints the outcomes. The worker's threads
/// share it.
class dispatcher {
public:
  dispatcher(job& j, endpoint destination)
    : job_(j), endpoint_(std::move(destination)),
      timeout_(j.in.duration("timeout")), has_state_(j.in.given("state")),
      commits_steps_(has_state_ || j.in.on("steps")) {}

  circuit_breaker breaker;

  void handle(const sdk::message& input, sdk::step& step) {
    auto state = has_state_ ? step.state().value_or("null") : "";
    auto request = webhook_request(endpoint_, input, state, now_s());
    auto admission = breaker.admit();
    record(input, {client::clock::now(), 0,
                   admission == circuit_breaker::admission::denied});
    if (admission == circuit_breaker::admission::denied)
      throw sdk::retry_after{0ms, "the endpoint is down"};
    auto response = send(std::move(request), step.stop_token());
    if (std::lock_guard lock{mutex_}; attempts_.contains(input.lease_id))
      attempts_.at(input.lease_id).status = response.status;
    bool connected = response.how != client::attempt::end::not_sent;
    if (breaker.report(admission, connected))
      warn(fmt::format("Cannot connect to {}; trying one message at a time.",
                       response.why));
    if (!connected)
      throw sdk::retry_after{0ms, response.why};
    throw_unless_success(response, now_s());
    if (!commits_steps_)
      return;
    auto answer = parse_endpoint_step(response, has_state_);
    if (answer.changes_state)
      step.set_state(answer.state);
    step.include(answer.operations);
  }

  void on_event(const sdk::worker_event& event) {
    if (!event.input)
      return warn(event.detail);
    auto& input = *event.input;
    std::lock_guard lock{mutex_};
    auto entry = attempts_.extract(input.lease_id);
    // Without an entry no request was sent, which is news only for a failure.
    if (entry ? entry.mapped().skipped : event.status == sdk::ack_status::retry)
      return;
    auto attempt =
      entry ? entry.mapped() : attempt_record{client::clock::now()};
    sdk::object_builder line;
    line.text("queue", input.queue)
      .text("partition", input.partition)
      .text("id", input.id)
      .number("deliveryAttempt", input.delivery_attempt)
      .json("status",
            attempt.status == 0 ? "null" : std::to_string(attempt.status))
      .text("outcome", outcome_name(event))
      .number("tookMs", (client::clock::now() - attempt.began) / 1ms);
    try {
      job_.out.json_line(line.finish());
      job_.out.flush();
    } catch (const stop&) {
      job::interrupted = true; // nobody reads the output any more
    }
  }

  void warn(const std::string& text) {
    std::lock_guard lock{mutex_};
    job_.out.warn(text);
  }

private:
  struct attempt_record {
    client::clock::time_point began;
    int status = 0;
    bool skipped = false; // by the breaker
  };

  static int64_t now_s() { return wall_clock() / 1'000'000; }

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

  void record(const sdk::message& input, attempt_record attempt) {
    std::lock_guard lock{mutex_};
    attempts_.insert_or_assign(input.lease_id, attempt);
  }

  client::response send(client::request request, const std::stop_token& lease) {
    // Each slot has a thread of its own, which ends with the command.
    thread_local client::connection connection{endpoint_.server, {}};
    std::atomic<bool> aborted{false};
    std::stop_callback on_abort{lease, [&] { aborted = true; }};
    request.stop = &aborted;
    request.patience = timeout_;
    request.response_bytes_max = step_body_bytes_max;
    return connection.send(request);
  }

  job& job_;
  const endpoint endpoint_;
  const milliseconds timeout_;
  const bool has_state_;
  const bool commits_steps_;
  std::mutex mutex_; // of the attempts and the output
  std::map<std::string, attempt_record> attempts_; // by lease, until settled
};

endpoint endpoint_from_flags(job& j) {
  if (!j.in.given("url"))
    throw stop{exit_code::mistake, "work needs --url with the endpoint."};
  auto destination = parse_endpoint_url(j.in.text("url"));
  for (auto& text : j.in.texts("header")) {
    auto [name, value] = parse_endpoint_header(text);
    auto& joined = destination.headers[name];
    joined += (joined.empty() ? "" : ", ") + value;
  }
  if (j.in.given("secret-file"))
    destination.signing_keys =
      parse_signing_keys(read_file(j.in.text("secret-file")));
  return destination;
}

sdk::worker_options worker_options_from_flags(job& j) {
  auto concurrency = j.in.number("concurrency");
  if (concurrency < 1 || concurrency > 256)
    throw stop{exit_code::mistake, "--concurrency must be 1 to 256."};
  auto timeout = j.in.duration("timeout");
  if (timeout < 1s || timeout > 1h)
    throw stop{exit_code::mistake, "--timeout must be 1s to 1h."};
  if (j.in.given("state-ttl") && !j.in.given("state"))
    throw stop{exit_code::mistake, "--state-ttl needs --state."};
  if (j.in.given("where") && j.in.text("cg").empty())
    throw stop{exit_code::mistake, "--where needs --cg."};
  sdk::worker_options options;
  options.group = j.in.text("cg").empty() ? "__QUEUE_MODE__" : j.in.text("cg");
  options.from = j.in.text("from-mode");
  options.where = j.in.text("where");
  if (j.in.given("state"))
    options.state = sdk::state_options{
      j.in.text("state"),
      j.in.given("state-ttl")
        ? sdk::expiry{std::chrono::seconds{j.in.whole_seconds("state-ttl")}}
        : sdk::forever};
  options.concurrency = static_cast<int>(concurrency);
  options.batch = 1; // the next request waits for this one's commit
  // The request's own timeout ends it. These only bound waits for the broker.
  options.timeout = timeout + 24h;
  options.grace = timeout + options.lease;
  options.backoff = 0ms;
  options.commit_timeout.reset();
  options.rerun_on_conflict = false;
  options.dead_letter_oversized = false;
  options.handle_signals = false;
  return options;
}

sdk::client broker_client(job& j, dispatcher& messages) {
  auto& connect = j.connect_options();
  return sdk::client{
    {.urls = {j.server_name()},
     .token = [token = connect.token] { return token; },
     .insecure = connect.connect.insecure,
     .logger = [&messages](const std::string& text) { messages.warn(text); }}};
}

void run_until_interrupted(job& j, sdk::worker& worker) {
  // A broker that has never answered is not waited for: its address may be
  // wrong.
  client::request health{"GET", "/auth/me"};
  if (auto response = j.server().call(health); response.status == 0)
    throw refusal(response);
  std::jthread watcher{[&](const std::stop_token& done) {
    while (!done.stop_requested() && !job::interrupted)
      std::this_thread::sleep_for(50ms);
    worker.stop();
  }};
  worker.run();
}

int work(job& j) {
  auto options = worker_options_from_flags(j);
  dispatcher messages{j, endpoint_from_flags(j)};
  options.on_event = std::bind_front(&dispatcher::on_event, &messages);
  options.before_pop =
    std::bind_front(&circuit_breaker::wait_for_turn, &messages.breaker);
  try {
    sdk::worker worker{broker_client(j, messages), j.in.word(0),
                       std::move(options),
                       std::bind_front(&dispatcher::handle, &messages)};
    run_until_interrupted(j, worker);
  } catch (const std::invalid_argument& wrong) {
    throw stop{exit_code::mistake,
               fmt::format("Check --state and --state-ttl: {}.", wrong.what())};
  } catch (const sdk::error& failure) {
    auto status = failure.status();
    throw stop{status == 401 || status == 403 ? exit_code::refused
               : status == 400                ? exit_code::mistake
                                              : exit_code::failed,
               failure.what()};
  } catch (const stop& ended) {
    if (ended.code != exit_code::stopped)
      throw;
  }
  return job::last_signal == SIGINT ? static_cast<int>(exit_code::stopped) : 0;
}

} // namespace

std::vector<command> work_commands() {
  return {
    {.name = "work",
     .help = "Deliver a queue to an HTTP endpoint, and commit what it answers",
     .arguments = "<queue>",
     .flags =
       {{"url", takes::text, "the endpoint, http or https; required"},
        {"cg", takes::group,
         "the consumer group; the default group without it"},
        {"from-mode", takes::text, "where a new group starts", "", 0, "",
         "all new new-only"},
        {"where", takes::text, "the group's filter: data.total > 100"},
        {"concurrency", takes::number, "requests at once, 1 to 256", "8"},
        {"timeout", takes::duration, "for a whole request, 1s to 1h", "30s"},
        {"header", takes::text, "name:value, added to each request; repeatable",
         "", 0, "", "", true},
        {"secret-file", takes::file,
         "one or two whsec_ secrets that sign each request"},
        {"steps", takes::nothing,
         "commits the pushes, KV writes and timers in the response"},
        {"state", takes::text,
         "the KV namespace of each partition's state; implies --steps"},
        {"state-ttl", takes::duration,
         "lifetime of state after its last write; forever without it"}},
     .run = &work,
     .more =
       "queenctl work orders --cg billing --url http://127.0.0.1:8080/orders"}};
}

} // namespace queen::ctl
