#include "net/ctl/outbox/relay.hpp"

#include "net/ctl/command_context.hpp"

#include <fmt/format.h>

#include <algorithm>

#include <unistd.h>

namespace queen::ctl::outbox {

using namespace std::chrono_literals;
using client::clock;

static void sleep_unless_interrupted(clock::time_point until) {
  while (!command_context::interrupted && clock::now() < until)
    std::this_thread::sleep_until(std::min(until, clock::now() + 100ms));
}

relay::relay(outbox_tables& tables, outbox_broker& broker, output& log,
             const relay_options& options)
  : tables_(tables), broker_(broker), log_(log), options_(options),
    publisher_(tables, broker, log, options.publishing) {
  char host[256] = "";
  ::gethostname(host, sizeof host - 1);
  status_.host = excerpt(host);
  lock_owner_ = status_.host + "/" + client::new_idempotency_key();
  tables_.connection().while_waiting([this] { keep_lock(); });
}

relay::~relay() {
  tables_.connection().while_waiting([] {});
}

void relay::run() {
  try {
    while (!command_context::interrupted)
      sleep_unless_interrupted(tick_or_back_off());
  } catch (const command_error&) {
    release_lock();
    throw;
  }
  release_lock();
}

relay::time_point relay::tick() {
  tick_start_ = clock::now();
  // Before the lock, so that a misconfigured copy does not wait unnoticed.
  if (!is_verified_)
    publisher_.verify();
  is_verified_ = true;
  // A copy that is still connecting must not keep the lock from one that is
  // ready.
  tables_.connection().connect();
  status_.database = excerpt(tables_.connection().address());
  if (!lock_token_ || clock::now() >= next_lock_refresh_)
    refresh_lock();
  if (!lock_token_) {
    wait_for_lock();
    return std::min(next_lock_refresh_, clock::now() + 1s);
  }
  if (clock::now() >= next_poll_) {
    if (!publisher_.advance())
      next_poll_ =
        clock::now() + std::max<clock::duration>(options_.poll_interval,
                                                 publisher_.select_duration());
    backoff_ = 0ms;
    log_state("publishing");
  }
  if (lock_token_ && clock::now() >= next_status_)
    report_status(tables_.statistics());
  return std::min({next_poll_, next_lock_refresh_, next_status_});
}

relay::time_point relay::tick_or_back_off() {
  try {
    try {
      return tick();
    } catch (const broker_error& error) {
      record_error(error.what());
      if (lock_token_ && clock::now() >= next_status_)
        report_status(tables_.statistics());
    }
  } catch (const database_error& error) {
    if (!is_verified_ && dynamic_cast<const setup_error*>(&error))
      throw;
    record_error(error.what());
    tables_.connection().disconnect();
    if (is_verified_)
      report_database_outage();
    release_lock(); // another copy may be able to reach the database
  }
  backoff_ = std::clamp(backoff_ * 2, 50ms, 5000ms);
  return clock::now() + backoff_;
}

void relay::wait_for_lock() {
  const auto active_status = broker_.read_status();
  const auto own = tables_.statistics();
  backoff_ = 0ms;
  if (unseen_rows_.observe(client::json_view{active_status}, own)) {
    const auto report = unseen_rows_json(status_, own.oldest_age_seconds);
    broker_.write_unseen_rows(report);
    if (std::exchange(unseen_rows_until_, clock::now() + 15s) < clock::now())
      log_.warn(unseen_rows_warning(client::json_view{report}));
  }
  log_state("waiting, because another relay holds the lock");
}

// The lock is free only if no copy can use the database.
void relay::report_database_outage() {
  try {
    if (!lock_token_)
      refresh_lock();
  } catch (const broker_error&) {
    return; // the status could not be stored either
  }
  if (lock_token_)
    report_status(std::nullopt);
}

void relay::keep_lock() {
  if (!lock_token_ || clock::now() < next_lock_refresh_)
    return;
  // A statement has no timeout, and TCP keepalives do not detect a frozen
  // server process or pooler. The lock must expire for a copy to take over.
  constexpr int wait_ttls_max = 3;
  if (clock::now() - tick_start_ > options_.lock_ttl * wait_ttls_max)
    return;
  try {
    refresh_lock();
  } catch (const broker_error& error) {
    next_lock_refresh_ = clock::now() + milliseconds{options_.lock_ttl} / 10;
    record_error(error.what());
  }
}

void relay::refresh_lock() {
  auto token = broker_.acquire_lock(lock_owner_, options_.lock_ttl);
  next_lock_refresh_ = clock::now() + milliseconds{options_.lock_ttl} / 3;
  if (std::exchange(lock_token_, token) != token) {
    publisher_.invalidate();
    next_status_ = clock::now();
  }
}

void relay::release_lock() {
  try {
    if (auto token = std::exchange(lock_token_, std::nullopt))
      broker_.release_lock(*token);
  } catch (const std::runtime_error& error) {
    log_.note(fmt::format("cannot release the lock, which will expire: {}",
                          error.what()));
  }
}

void relay::report_status(std::optional<table_statistics> table) {
  const auto now = clock::now();
  const auto elapsed = now - std::exchange(last_status_, now);
  next_status_ = now + 5s;
  using seconds = std::chrono::duration<double>;
  status_.rows_per_second =
    static_cast<double>(publisher_.take_published_count()) /
    seconds{elapsed}.count();
  status_.select_ms = seconds{publisher_.select_duration()}.count() * 1000;
  status_.table = table;
  try {
    status_.unseen_rows = broker_.read_unseen_rows();
    broker_.write_status(status_json(status_, publisher_.held(), wall_clock()));
  } catch (const broker_error& error) {
    if (backoff_ == 0ms) // otherwise the outage is in the log already
      log_.warn(fmt::format("cannot store the status: {}", error.what()));
  }
}

void relay::record_error(const std::string& message) {
  status_.last_error = message;
  status_.last_error_at = wall_clock();
  if (std::exchange(logged_state_, message) != message)
    log_.warn(message + (command_context::interrupted ? "" : "; retrying"));
}

void relay::log_state(const std::string& state) {
  if (std::exchange(logged_state_, state) != state)
    log_.note(fmt::format("outbox \"{}\": {}", broker_.name(), state));
}

} // namespace queen::ctl::outbox
