// A connection to a PostgreSQL primary, opened on demand. Each statement is its
// own transaction, so it works behind a transaction pooler, and a frozen
// process holds no row locks. Not thread-safe.

#pragma once

#include "net/ctl/outbox/libpq.hpp"

#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

namespace queen::ctl::outbox {

struct database_error : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// A missing schema or privilege, or another error that waiting does not fix.
struct setup_error : database_error {
  using database_error::database_error;
};

/// The server cannot convert a value. The statement has rolled back, and the
/// connection remains usable.
struct data_error : database_error {
  using database_error::database_error;
};

/// Values in PostgreSQL's text format. NULL is "".
using sql_row = std::vector<std::string>;

/// The text form of an array parameter.
std::string sql_array(const std::vector<std::string>& elements);

database_error read_only_error();

class database {
public:
  /// `file` holds the connection string; "" selects libpq's environment
  /// variables. Throws `command_error` if it is invalid or libpq is missing.
  explicit database(std::string file);

  /// Runs a statement and returns its rows. Throws `database_error`, after
  /// which the outcome is unknown and the caller must `disconnect`. There are
  /// at most nine parameters.
  std::vector<sql_row> query(const std::string& sql,
                             const std::vector<std::string>& parameters = {});
  void disconnect() { connection_.reset(); }
  /// Does nothing if there is a connection.
  void connect();
  /// `callback` runs on the caller's thread, at least every 100 ms of a wait
  /// for the server. It must not use this object.
  void while_waiting(std::function<void()> callback) {
    while_waiting_ = std::move(callback);
  }
  /// "host:port/database" of the latest connection.
  const std::string& address() const { return address_; }

private:
  using result_ptr = std::unique_ptr<pg_result, void (*)(pg_result*)>;

  std::string with_literals(const std::string& sql,
                            const std::vector<std::string>& parameters);
  result_ptr next_result();
  std::string last_error() const;
  database_error connection_lost() const;
  void check_result(const pg_result& result) const;

  std::function<void()> while_waiting_ = [] {};
  std::string address_;
  std::string file_;
  std::string connection_string_;
  std::unique_ptr<pg_connection, void (*)(pg_connection*)> connection_;
};

} // namespace queen::ctl::outbox
