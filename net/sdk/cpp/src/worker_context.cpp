#include "net/sdk/cpp/src/worker_context.hpp"

#include "net/sdk/cpp/src/error_text.hpp"

#include <fmt/format.h>

#include <array>
#include <utility>

#include <random>

namespace queen::sdk {

static void count_event(worker_health& health, worker_event::kind type) {
  using kind = worker_event::kind;
  health.committed += type == kind::committed ? 1 : 0;
  health.retried += type == kind::retried ? 1 : 0;
  health.dead_lettered += type == kind::dead_lettered ? 1 : 0;
  health.leases_lost += type == kind::lease_lost ? 1 : 0;
}

void worker_context::emit(const worker_event& event) const {
  constexpr std::array names{"committed", "retried", "dead-lettered",
                             "lease lost", "connection"};
  monitor.update(
    [&](worker_health& health) { count_event(health, event.type); });
  try {
    if (options.on_event)
      return options.on_event(event);
  } catch (...) {
    return core.log("on_event failed: " + describe_exception());
  }
  if (event.type == worker_event::kind::committed)
    return;
  auto subject = event.input
                   ? fmt::format(R"("{}"/"{}" offset {})", source.name,
                                 event.input->partition, event.input->offset)
                   : source.name;
  core.log(fmt::format("{}: {}: {}", subject,
                       names.at(static_cast<size_t>(event.type)),
                       event.detail));
}

void worker_context::set_outage(bool is_down, const std::string& detail) {
  if (in_outage_.exchange(is_down) == is_down)
    return;
  monitor.update(
    [this](worker_health& health) { health.connected = !in_outage_; });
  emit({.type = worker_event::kind::connection, .detail = detail});
}

void worker_context::report_outage(const http::response& failed) {
  const auto cause = error_of(failed);
  if (!failed.awaits_level)
    return set_outage(true, fmt::format("{}; retrying", cause.what()));
  // Only an operator can end this wait, so it reaches the log even if events go
  // elsewhere, or if the outage began with another cause.
  if (!has_logged_level_.exchange(true))
    core.log(fmt::format(R"(the worker of "{}" is waiting: {})", source.name,
                         cause.what()));
  set_outage(true, "the format level is too low; retrying");
}

void worker_context::report_full_queue(const message& input,
                                       const http::response& response) const {
  emit({.type = worker_event::kind::connection,
        .input = &input,
        .detail = fmt::format("{}; retrying", error_of(response).what()),
        .is_queue_full = true});
}

http::response worker_context::send(channel& link, http::request request,
                                    const retry_condition& should_retry) {
  core.apply_attempt_timeout(request);
  auto response =
    link.send(std::move(request), [&](const http::response& failed) {
      if (!is_queue_full(failed))
        report_outage(failed);
      return should_retry(failed);
    });
  if (!is_transient(response) && in_outage_) {
    has_logged_level_ = false;
    set_outage(false, "the broker is reachable again");
  }
  return response;
}

void worker_context::set_initial_traits(queue_traits initial) {
  std::lock_guard lock{traits_mutex_};
  traits_ = initial;
  traits_are_final_ = initial.is_unordered;
}

void worker_context::load_traits() {
  http::request request{"GET",
                        http::path({"/api/v1/resources/queues/", source.name})};
  request.stop = &aborting;
  request.expected_member = "options";
  traits_requested_at_ = steady::now();
  auto response = core.send(std::move(request), {}, channel_role::worker);
  if (response.good() && !is_transient(response))
    traits_ = read_queue_traits(json_view{response.body}["options"]);
  traits_are_final_ = traits_are_final_ || !is_transient(response);
  traits_met_outage_ = is_transient(response);
}

queue_traits worker_context::source_traits() {
  std::lock_guard lock{traits_mutex_};
  if (!traits_are_final_)
    load_traits();
  return traits_;
}

void worker_context::check_state(const queue_traits& traits) const {
  if (options.state && traits.is_unordered)
    throw error{400, "bad_option",
                fmt::format("queue \"{}\" is a job queue, where each job has "
                            "its own partition, so state would start empty "
                            "every time; use KV keys instead",
                            source.name)};
}

failure_policy worker_context::failures(const message& input) {
  // Ids sort by creation time. A forgotten message starts its backoff again.
  constexpr size_t remembered_max = 10000;
  auto traits = source_traits();
  std::lock_guard lock{mutex_};
  auto& attempts = first_failed_attempts_;
  if (attempts.size() >= remembered_max && !attempts.contains(input.id))
    attempts.erase(attempts.begin());
  auto& first =
    attempts.try_emplace(input.id, input.delivery_attempt).first->second;
  first = std::min<int64_t>(first, input.delivery_attempt);
  thread_local std::minstd_rand generator{std::random_device{}()};
  return {options, traits, first, std::uniform_real_distribution{}(generator)};
}

bool worker_context::refresh_traits() {
  auto called_at = steady::now();
  std::lock_guard lock{traits_mutex_};
  // Slots that wait here together share the next request.
  if (traits_requested_at_ < called_at)
    load_traits();
  return !traits_met_outage_;
}

void worker_context::begin_stop() {
  const std::lock_guard lock{mutex_};
  stopping = true;
  monitor.update([](worker_health& health) {
    health.state = std::max(health.state, worker_health::phase::stopping);
  });
  stop_begun_.notify_all();
}

// Not std::atomic::wait: under ThreadSanitizer, a thread that is blocked in it
// never runs its signal handler.
void worker_context::await_stop() {
  std::unique_lock lock{mutex_};
  stop_begun_.wait(lock, [this] { return stopping.load(); });
}

void worker_context::fail(std::exception_ptr failure) {
  if (std::lock_guard lock{mutex_}; !failure_)
    failure_ = std::move(failure);
  stop.request_stop();
}

void worker_context::rethrow_failure() {
  std::lock_guard lock{mutex_};
  if (failure_)
    std::rethrow_exception(failure_);
}

} // namespace queen::sdk
