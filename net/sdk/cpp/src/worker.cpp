// Starts a worker's slots, and ends them in order.

#include "net/sdk/cpp/src/signal_watch.hpp"
#include "net/sdk/cpp/src/slot.hpp"

#include <future>

namespace queen::sdk {

namespace {

void require(bool holds, const char* requirement) {
  if (!holds)
    throw std::invalid_argument(std::string{"worker option "} + requirement);
}

bool is_valid_namespace(std::string_view ns) {
  return !ns.empty() && ns.size() <= 64 && ns.find_first_of("._-") != 0 &&
         ns.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789._-") ==
           ns.npos;
}

error configure_error(const std::string& name, const error& rejection) {
  auto text = "cannot configure queue \"" + name + "\": " + rejection.what();
  if (text.contains("unordered cannot be changed"))
    text += "; a push without this definition may have created it. Drain and "
            "delete the queue, and create it before its producers start";
  return {400, rejection.code(), text};
}

/// Sends the options that the definition names, and warns about risky ones.
void prepare_queue(worker_context& worker) {
  auto& name = worker.source.name;
  auto body = configure_body(worker.source, "define");
  bool has_options = body != configure_body(queue{name}, "define");
  auto request =
    has_options
      ? http::request{"POST", "/api/v1/configure", body}
      : http::request{"GET", http::path({"/api/v1/resources/queues/", name})};
  request.stop = &worker.stopping;
  auto link = worker.core.open_channel();
  auto response = worker.send(link, std::move(request),
                              [&](auto&) { return !worker.stopping; });
  if (is_transient(response) || (!has_options && !response.good()))
    return;
  if (is_rejection(response, 400))
    throw configure_error(name, error_of(response));
  auto description = body_of(response);
  worker.core.log_warnings(description);
  worker.core.definitions().remember(name);
  auto options = description["options"];
  const auto traits = read_queue_traits(options);
  worker.check_state(traits);
  worker.set_initial_traits(traits);
  if (options["deliveryLimit"].integer() > 0 &&
      worker.options.retry == retry_policy::forever)
    worker.core.log(name +
                    " has a deliveryLimit, so a message that crashes the "
                    "worker is dead-lettered despite retry_policy::forever");
  if (!options["deadLetterQueue"].is_true() &&
      !options["dlqAfterMaxRetries"].is_true())
    worker.core.log(name + " has no dead-letter queue, so messages that "
                           "exhaust their retries are dropped");
}

void run_slots(worker_context& worker) {
  std::deque<slot> slots;
  std::vector<std::future<void>> threads;
  try {
    for (int i = 0; i < worker.options.concurrency; ++i)
      threads.push_back(
        std::async(std::launch::async, &slot::run,
                   &slots.emplace_back(worker, static_cast<size_t>(i))));
  } catch (...) {
    worker.fail(std::current_exception());
  }
  worker.await_stop();
  auto deadline = steady::now() + worker.options.grace;
  for (auto& thread : threads)
    thread.wait_until(deadline);
  worker.aborting = true;
  for (auto& each : slots)
    each.abort();
  for (auto& thread : threads)
    thread.get();
}

} // namespace

worker::worker(const client& broker, queue source, worker_options options,
               handler handle)
  : core_(broker.core_), source_(std::move(source)),
    options_(std::move(options)), handle_(std::move(handle)),
    monitor_(std::make_shared<worker_monitor>()) {
  constexpr milliseconds duration_max = std::chrono::hours{365 * 24};
  auto in_range = [&](milliseconds length) {
    return length.count() >= 0 && length <= duration_max;
  };
  if (options_.group.empty() && source_.options.unordered == true)
    options_.group = "__QUEUE_MODE__";
  require(!options_.group.empty(),
          "group is required, unless the queue is defined as unordered");
  require(options_.concurrency >= 1 && options_.concurrency <= 1024,
          "concurrency must be 1 to 1024");
  require(options_.batch >= 1, "batch must be at least 1");
  require(options_.lease.count() >= 1 && in_range(options_.lease),
          "lease must be one second to one year");
  require(options_.timeout.count() > 0 && in_range(options_.timeout),
          "timeout must be above 0 and at most one year");
  require(in_range(options_.grace) && in_range(options_.backoff) &&
            in_range(options_.backoff_max),
          "grace, backoff and backoff_max must be 0 to one year");
  require(options_.backoff.count() > 0 ||
            options_.backoff_max == worker_options{}.backoff_max,
          "backoff_max needs a backoff; to limit the queue's backoff, set the "
          "queue option retry_delay_max");
  // The broker remembers an Idempotency-Key for ten minutes. After that only
  // the end of the lease stops a resend, and only a batch's last ack ends it.
  require(
    options_.commit_timeout
      ? *options_.commit_timeout <= std::chrono::minutes{5}
      : options_.batch == 1,
    "commit_timeout must be at most five minutes, or unset with a batch of 1");
  if (auto& state = options_.state) {
    require(is_valid_namespace(state->ns),
            "state.ns must be 1 to 64 of a-z 0-9 . _ - and start with a letter "
            "or digit");
    require(state->lifetime.ttl().value_or(std::chrono::seconds{1}).count() > 0,
            "state.lifetime must be above 0");
    require(!state->initial || http::is_json(*state->initial),
            "state.initial must be JSON text");
  }
}

void worker::run(std::stop_token token) {
  worker_context context{*core_, source_, options_, handle_, stop_, *monitor_};
  std::stop_callback on_stop{stop_.get_token(), [&] { context.begin_stop(); }};
  std::stop_callback on_caller_stop{std::move(token), [this] { stop(); }};
  std::optional<signal_watch> signals;
  std::jthread signal_thread;
  if (options_.handle_signals) {
    signals.emplace();
    // A signal handler may only set a flag, so a thread has to poll it.
    signal_thread = std::jthread{[&](const std::stop_token& done) {
      while (!done.stop_requested() && !signals->received())
        std::this_thread::sleep_for(milliseconds{50});
      if (signals->received())
        stop();
    }};
  }
  prepare_queue(context);
  monitor_->update([](worker_health& health) {
    health.state = std::max(health.state, worker_health::phase::running);
  });
  run_slots(context);
  monitor_->update([](worker_health& health) {
    health.state = worker_health::phase::stopped;
  });
  context.rethrow_failure();
}

worker_health worker::health() const {
  return monitor_->snapshot(options_);
}

} // namespace queen::sdk
