// The broker's side of one outbox: its checkpoint, claim, lock and status. Not
// thread-safe.

#pragma once

#include "net/ctl/outbox/batch.hpp"
#include "net/ctl/outbox/broker_link.hpp"

#include <stdexcept>

namespace queen::ctl::outbox {

/// A request failed or has an unknown outcome.
struct broker_error : std::runtime_error {
  using std::runtime_error::runtime_error;
};

std::string describe(const client::response& failure);
/// Throws `command_error` for the broker's 401 or 403, and otherwise
/// `broker_error`.
[[noreturn]] void throw_failure(const client::response& failure);

struct stored_checkpoint {
  checkpoint value;
  int64_t version = 0; // 0: there is none
};

struct stored_claim {
  std::string name;
  int64_t version = 0; // 0: there is none
};

/// The value of Queen-Require-Queues for the first `row_count` rows, which are
/// as many as fit in one header.
struct required_queues {
  std::string header = {};
  size_t row_count = 0;
};
required_queues required_queues_of(std::span<const outbox_row> rows);

/// All requests but `commit` and `create_queue` fail through `throw_failure`.
class outbox_broker {
public:
  outbox_broker(client::options options, std::string name)
    : link_(std::move(options)), name_(std::move(name)) {}

  const std::string& name() const { return name_; }

  stored_checkpoint read_checkpoint();
  stored_claim read_claim(std::string_view source);
  client::response commit(std::span<const outbox_row> rows,
                          const checkpoint& next, expected_versions expected);
  /// Leaves an existing queue as it is. Returns the response if it failed.
  std::optional<client::response> create_queue(const std::string& queue,
                                               const std::string& options);
  /// Acquires or extends the lock. Returns its token, or nullopt if it has
  /// another owner.
  std::optional<int64_t> acquire_lock(const std::string& owner,
                                      std::chrono::seconds ttl);
  void release_lock(int64_t token);
  void write_status(const std::string& status);
  /// The report expires unless it is written again.
  void write_unseen_rows(const std::string& report);
  /// These return JSON, or "" if there is none.
  std::string read_status();
  std::string read_unseen_rows();

private:
  client::response send(client::request request);
  std::string read_value(std::string_view key);
  client::response post(std::string target, std::string body);
  /// Returns the result of one KV or lock operation, which has `result_field`.
  /// The operation must be safe to repeat.
  std::string run_operation(const std::string& target,
                            const std::string& operation,
                            std::string_view result_field);
  std::string read_key(std::string_view key);

  broker_link link_;
  std::string name_;
};

} // namespace queen::ctl::outbox
