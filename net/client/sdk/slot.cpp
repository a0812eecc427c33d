#include "net/client/sdk/slot.hpp"

#include <fmt/format.h>

namespace queen::sdk {

slot::slot(worker_context& worker, int index)
  : worker_(worker), index_(index), link_(worker.core.open_channel()),
    alarm_([this] {
      try {
        if (auto batch = current())
          batch->on_alarm();
      } catch (...) {
        worker_.fail(std::current_exception());
      }
    }) {}

void slot::set_current(std::shared_ptr<batch_run> batch) {
  std::lock_guard lock{mutex_};
  current_.swap(batch);
}

std::shared_ptr<batch_run> slot::current() {
  std::lock_guard lock{mutex_};
  return current_;
}

void slot::abort() {
  if (auto batch = current())
    batch->abort(abort_reason::shutdown);
}

leased_batch slot::pop() {
  auto request = batch_pop_request(worker_);
  // An in-flight response holds a lease that must be released, so a stop waits
  // briefly for it before closing the connection.
  request.stop = &worker_.stopping;
  request.grace = std::chrono::seconds{1};
  auto response = worker_.send(link_, std::move(request),
                               [this](auto&) { return !worker_.stopping; });
  if (is_transient(response) || response.status == 204)
    return {};
  auto body = body_of(response);
  if (!body["messages"].is_array())
    throw error_of(response);
  return read_batch(worker_, body);
}

/// Acks name messages by transaction id. A broker before 0.8.0 may repeat an id
/// in a batch, and its ack would complete steps that have not run.
bool slot::accept(const std::vector<message>& messages) {
  std::set<std::string_view> ids;
  for (auto& input : messages)
    ids.insert(input.transaction_id);
  if (ids.size() == messages.size())
    return true;
  if (worker_.batch.exchange(1) != 1)
    worker_.core.log(
      fmt::format("{} repeats transaction ids; popping one message at a time",
                  worker_.source.name));
  // No ack is safe, so the lease is shortened and left to expire.
  auto request =
    renew_request(messages.front().lease_id, std::chrono::seconds{1});
  request.stop = &worker_.aborting;
  link_.send_once(std::move(request));
  return false;
}

void slot::enqueue(leased_batch batch) {
  if (batch.messages.empty() || !accept(batch.messages))
    return;
  const bool has_steps = batch.messages.front().retry_count.has_value();
  worker_.broker_has_steps = has_steps;
  next_batch_handler on_next;
  // `before_pop` must be able to hold back every pop.
  if (has_steps && !worker_.options.before_pop)
    on_next = [this](leased_batch next) { enqueue(std::move(next)); };
  next_ = std::make_shared<batch_run>(worker_, link_, alarm_, std::move(batch),
                                      std::move(on_next));
}

void slot::run() {
  try {
    // After a stop, running a leased batch hands it back.
    while (next_ || !worker_.stopping) {
      if (auto batch = std::exchange(next_, nullptr)) {
        set_current(batch);
        batch->run();
        set_current(nullptr);
        continue;
      }
      if (worker_.options.before_pop)
        worker_.options.before_pop(index_, worker_.stop.get_token());
      if (worker_.stop.stop_requested())
        break;
      enqueue(pop());
    }
  } catch (...) {
    next_.reset();
    set_current(nullptr);
    worker_.fail(std::current_exception());
  }
}

} // namespace queen::sdk
