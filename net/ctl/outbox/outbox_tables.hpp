// The SQL statements on `meta`, `outbox` and `outbox_rejected`. Owns the
// database connection. Every statement may throw `database_error`.

#pragma once

#include "net/ctl/outbox/batch.hpp"
#include "net/ctl/outbox/database.hpp"
#include "net/ctl/outbox/schema.hpp"
#include "net/ctl/outbox/status.hpp"

namespace queen::ctl::outbox {

struct queue_filter {
  enum kind : uint8_t { only, except };
  kind mode;
  std::vector<std::string> queues;
};

struct selection {
  std::string source; // the id of the database that returned the rows
  std::vector<outbox_row> rows = {};
  bool is_full = false; // a limit ended it, so more rows may be waiting
};

/// An empty member matches every row.
struct rejected_filter {
  std::vector<std::string> ids;
  std::string queue;
};

struct rejected_row {
  int64_t id;
  std::string uid, queue, partition, payload_prefix, error;
  time_us rejected_at;
};

class outbox_tables {
public:
  outbox_tables(database connection, sql_schema schema)
    : database_(std::move(connection)), schema_(std::move(schema)) {}

  database& connection() { return database_; }

  /// Returns the database's id. Throws unless the server is writable, has the
  /// supported schema version, and shows the role every row.
  std::string verify();
  /// Throws unless the role may run all of the relay's statements.
  void verify_relay_privileges();

  /// The committed rows with the lowest ids, up to `batch_bytes_max`.
  selection select(const queue_filter& filter, size_t limit);
  /// After `select` has thrown `data_error`: rejects the first of those rows
  /// that the server cannot send. Returns its id, if there is one.
  std::optional<std::string> reject_unconvertible(const queue_filter& filter,
                                                  size_t limit);
  /// Deletes the rows durably.
  void remove(const checkpoint& published);
  /// Returns when the server's disk and the synchronous standbys, if any, have
  /// all earlier commits.
  void wait_until_durable();
  void reject(const std::string& id, const std::string& uid,
              const std::string& error);
  table_statistics statistics();

  std::vector<rejected_row> list_rejected(const rejected_filter& filter,
                                          size_t limit);
  /// These return the number of rows.
  int64_t retry_rejected(const rejected_filter& filter);
  int64_t delete_rejected(const rejected_filter& filter);

private:
  /// The columns that move between the two tables in this database's schema.
  std::string message_columns();
  void verify_rows_are_visible();
  std::vector<sql_row> query(std::string_view sql,
                             const std::vector<std::string>& parameters = {});

  database database_;
  sql_schema schema_;
};

} // namespace queen::ctl::outbox
