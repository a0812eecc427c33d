#include "net/client/sdk/worker_context.hpp"

#include <fmt/format.h>

#include <array>
#include <charconv>
#include <utility>

namespace queen::sdk {

queue_traits read_queue_traits(json_view options) {
  bool is_unordered = options["unordered"].is_true();
  auto factor_text = options["retryBackoff"].text();
  double factor = 1;
  std::from_chars(factor_text.data(), factor_text.data() + factor_text.size(),
                  factor);
  return {is_unordered,
          options["retryDelay"].integer() > 0 && (is_unordered || factor > 1)};
}

void worker_context::emit(const worker_event& event) const {
  constexpr std::array names{"committed", "retried", "dead-lettered",
                             "lease lost", "connection"};
  if (options.on_event)
    return options.on_event(event);
  if (event.type == worker_event::kind::committed)
    return;
  auto subject = event.input
                   ? fmt::format("{}/{} offset {}", source.name,
                                 event.input->partition, event.input->offset)
                   : source.name;
  core.log(fmt::format("{}: {}: {}", subject,
                       names.at(static_cast<size_t>(event.type)),
                       event.detail));
}

http::response worker_context::send(channel& link, http::request request,
                                    const retry_condition& should_retry) {
  auto report = [this](std::string detail) {
    emit({.type = worker_event::kind::connection, .detail = std::move(detail)});
  };
  bool reported_full_queue = false;
  auto response =
    link.send(std::move(request), [&](const http::response& failed) {
      bool retries = should_retry(failed);
      if (is_queue_full(failed)
            ? retries && !std::exchange(reported_full_queue, true)
            : !in_outage_.exchange(true))
        report(fmt::format("{}; retrying", error_of(failed).what()));
      return retries;
    });
  if (!is_transient(response) && in_outage_.exchange(false))
    report("the broker is reachable again");
  return response;
}

void worker_context::set_initial_traits(queue_traits initial) {
  std::lock_guard lock{traits_mutex_};
  traits_ = initial;
  traits_are_final_ = initial.is_unordered;
}

queue_traits worker_context::source_traits() {
  std::lock_guard lock{traits_mutex_};
  if (traits_are_final_)
    return traits_;
  http::request request{"GET",
                        http::path({"/api/v1/resources/queues/", source.name})};
  request.stop = &aborting;
  auto response = core.read(std::move(request));
  if (response.good() && http::is_json(response.body))
    traits_ = read_queue_traits(json_view{response.body}["options"]);
  traits_are_final_ = !is_transient(response);
  return traits_;
}

void worker_context::begin_stop() {
  const std::lock_guard lock{mutex_};
  stopping = true;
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
