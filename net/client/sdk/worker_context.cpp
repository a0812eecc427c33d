#include "net/client/sdk/worker_context.hpp"

#include <fmt/format.h>

#include <array>

namespace queen::sdk {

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
                                    const std::function<bool()>& should_retry) {
  auto report = [this](std::string detail) {
    emit({.type = worker_event::kind::connection, .detail = std::move(detail)});
  };
  auto response =
    link.send(std::move(request), [&](const http::response& failed) {
      if (!in_outage_.exchange(true))
        report(fmt::format("{}; retrying", error_of(failed).what()));
      return should_retry();
    });
  if (!is_transient(response) && in_outage_.exchange(false))
    report("the broker is reachable again");
  return response;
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
