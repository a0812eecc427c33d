// The loop of `queenctl outbox run`. It decides when to publish: it holds the
// lock, polls, backs off after errors and reports its status, on one thread.

#pragma once

#include "net/ctl/outbox/publisher.hpp"
#include "net/ctl/outbox/unseen_rows.hpp"

namespace queen::ctl::outbox {

struct relay_options {
  publisher_options publishing;
  milliseconds poll_interval;
  std::chrono::seconds lock_ttl;
};

class relay {
public:
  relay(outbox_tables& tables, outbox_broker& broker, output& log,
        const relay_options& options);
  relay(const relay&) = delete;
  relay& operator=(const relay&) = delete;
  ~relay();

  /// Returns after an interrupt. Throws `command_error` if the relay cannot
  /// continue, and `setup_error` if it cannot start.
  void run();

private:
  using time_point = client::clock::time_point;

  /// These do the work that is due, and return when to call them again.
  time_point tick();
  time_point tick_or_back_off();

  void wait_for_lock();
  void report_database_outage();
  void refresh_lock();
  /// Extends a held lock if that is due, unless the tick has taken too long. A
  /// failure is only recorded.
  void keep_lock();
  void release_lock();
  void report_status(std::optional<table_statistics> table);
  void record_error(const std::string& message);
  /// Logs a state once, however long it lasts.
  void log_state(const std::string& state);

  outbox_tables& tables_;
  outbox_broker& broker_;
  relay_log log_;
  relay_options options_;
  publisher publisher_;
  relay_status status_;
  unseen_rows_detector unseen_rows_;
  time_point unseen_rows_until_;
  std::string lock_owner_;
  std::optional<int64_t> lock_token_;
  std::string logged_state_;
  bool is_verified_ = false;
  milliseconds backoff_{0};
  time_point next_lock_refresh_, next_poll_, next_status_;
  time_point tick_start_;
  time_point last_status_ = client::clock::now();
};

} // namespace queen::ctl::outbox
