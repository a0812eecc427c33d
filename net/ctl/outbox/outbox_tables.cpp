#include "net/ctl/outbox/outbox_tables.hpp"

#include <absl/strings/escaping.h>
#include <fmt/format.h>

namespace queen::ctl::outbox {

namespace {

constexpr std::string_view select_meta = R"(
  SELECT current_setting('transaction_read_only'), version, id
  FROM "queen".meta)";

/// Takes the members of a `rejected_filter` as $1 and $2.
constexpr std::string_view matching_rejected = R"(
  "queen".outbox_rejected
  WHERE (cardinality($1::bigint[]) = 0 OR id = ANY($1::bigint[]))
    AND ($2 = '' OR queue = $2))";

/// Takes the filter's queues as $1, and a limit as $2. The schema of 0.9.0 has
/// no column queue_options, so there the name refers to the outer NULL.
std::string oldest_rows(const queue_filter& filter) {
  constexpr std::string_view sql = R"(
    (SELECT NULL::json AS queue_options) absent, LATERAL (
      SELECT *, queue_options AS options FROM "queen".outbox
      WHERE queue {} ($1::text[]) ORDER BY id LIMIT $2) oldest)";
  return fmt::format(sql,
                     filter.mode == queue_filter::only ? "= ANY" : "<> ALL");
}

/// Checks a result that starts with the columns of `select_meta`.
std::string verified_source(const std::vector<sql_row>& rows) {
  if (rows.empty())
    throw setup_error{
      "the table meta is empty; restore its row, or apply the output of "
      "\"queenctl postgres schema\", which gives the database a new id"};
  auto& meta = rows.front();
  if (meta.at(0) != "off")
    throw read_only_error();
  if (meta.at(1) != sql_schema::version)
    throw setup_error{
      fmt::format("the outbox schema has version {}, but this queenctl "
                  "supports version {}; upgrade queenctl",
                  meta.at(1), sql_schema::version)};
  return meta.at(2);
}

} // namespace

std::vector<sql_row>
outbox_tables::query(std::string_view sql,
                     const std::vector<std::string>& parameters) {
  return database_.query(schema_.qualify(sql), parameters);
}

// Hidden rows raise no error, so the outbox would appear empty and healthy.
void outbox_tables::verify_rows_are_visible() {
  auto hidden = query(R"(
    SELECT relname FROM pg_class
    WHERE oid = ANY(ARRAY[
        $1 || '.meta', $1 || '.outbox', $1 || '.outbox_rejected']::regclass[])
      AND row_security_active(oid) AND (
        SELECT bool_or(polpermissive AND allows_all)
          AND bool_and(polpermissive OR allows_all)
        FROM pg_policy, LATERAL (
          SELECT pg_get_expr(polqual, polrelid) = 'true' AS allows_all) rule
        WHERE polrelid = pg_class.oid AND polcmd IN ('r', '*') AND EXISTS (
          SELECT FROM unnest(polroles) grantee
          WHERE grantee = 0 OR pg_has_role(grantee, 'USAGE'))
      ) IS NOT TRUE)",
                      {schema_.qualify(R"("queen")")});
  if (!hidden.empty())
    throw setup_error{fmt::format(
      "row security can hide rows of the table {}; disable it, or give this "
      "role a policy with USING (true) and no restrictive one",
      hidden[0].at(0))};
}

std::string outbox_tables::verify() {
  verify_rows_are_visible();
  return verified_source(query(select_meta));
}

void outbox_tables::verify_relay_privileges() {
  query(R"(
    EXPLAIN WITH moved AS (DELETE FROM "queen".outbox RETURNING id)
    INSERT INTO "queen".outbox_rejected (id) TABLE moved RETURNING id)");
}

// A pooler can switch servers between two statements, so the statement that
// reads the rows also identifies the server.
selection outbox_tables::select(const queue_filter& filter, size_t limit) {
  constexpr std::string_view sql = R"(
    SELECT meta.*, batch.id, uid, queue, partition, payload, headers,
      coalesce(transaction_id, uid::text), options,
      floor(extract(epoch FROM now()) * 1000)::bigint,
      floor(least(greatest(extract(epoch FROM created_at), 0), 1e11) * 1000)::bigint,
      bytes_with_next > $3
    FROM ({} LIMIT 1) meta LEFT JOIN (
      SELECT oldest.*, sum(bytes) OVER prefix AS total_bytes,
        sum(bytes) OVER prefix + lead(bytes) OVER prefix AS bytes_with_next
      FROM {}
      WINDOW prefix AS (ORDER BY id ROWS UNBOUNDED PRECEDING)
    ) batch ON total_bytes <= $3
    ORDER BY batch.id)";
  auto rows = query(fmt::format(sql, select_meta, oldest_rows(filter)),
                    {sql_array(filter.queues), std::to_string(limit),
                     std::to_string(batch_bytes_max)});
  selection result{verified_source(rows)};
  for (auto& row : rows)
    if (!row.at(3).empty()) {
      result.rows.push_back({.id = std::move(row[3]),
                             .uid = std::move(row[4]),
                             .queue = std::move(row[5]),
                             .partition = std::move(row[6]),
                             .payload = std::move(row[7]),
                             .headers = std::move(row[8]),
                             .transaction_id = std::move(row[9]),
                             .queue_options = std::move(row[10]),
                             .created_at_ms = std::stoull(row[12])});
      const auto now_ms = std::stoll(row[11]);
      result.rows.back().age_ms = now_ms - std::stoll(row[12]);
      extract_delay(result.rows.back(), now_ms);
    }
  result.is_full = result.rows.size() == limit || rows.back().back() == "t";
  return result;
}

// A row with a lower id can commit at any time, so only a statement that names
// a row proves that it is at fault.
std::optional<std::string>
outbox_tables::reject_unconvertible(const queue_filter& filter, size_t limit) {
  for (auto& row : query(
         fmt::format("SELECT id, uid FROM {} ORDER BY id", oldest_rows(filter)),
         {sql_array(filter.queues), std::to_string(limit)})) {
    try {
      query(R"(SELECT * FROM "queen".outbox WHERE id = $1 AND uid = $2)", row);
    } catch (const data_error& error) {
      reject(row[0], row[1], error.what());
      return row[0];
    }
  }
  return std::nullopt;
}

// The next batch replaces the checkpoint, so a crash must not undo this delete.
void outbox_tables::remove(const checkpoint& published) {
  constexpr std::string_view sql = R"(
    WITH deleted AS (
      DELETE FROM "queen".outbox
      WHERE id = ANY($1::bigint[])
        AND uid = ($2::uuid[])[array_position($1::bigint[], id)])
    SELECT set_config('synchronous_commit', 'on', true))";
  query(sql, {sql_array(published.ids), sql_array(published.uids)});
}

// Only a commit that has written WAL waits, and it waits for all WAL before its
// own. An insert that is rolled back writes some, with no further privilege.
void outbox_tables::wait_until_durable() {
  query(R"(
    DO $$ BEGIN
      SET LOCAL synchronous_commit = on;
      BEGIN
        INSERT INTO "queen".outbox_rejected
          (id, uid, queue, partition, payload, created_at, error)
        VALUES (0, gen_random_uuid(), '', '', 'null', now(), '');
        RAISE SQLSTATE 'QUNDO';
      EXCEPTION WHEN SQLSTATE 'QUNDO' THEN NULL;
      END;
    END $$)");
}

std::string outbox_tables::message_columns() {
  auto upgraded = query(R"(
    SELECT attname FROM pg_attribute
    WHERE attrelid = $1::regclass AND attname = 'queue_options')",
                        {schema_.qualify(R"("queen".outbox)")});
  return fmt::format(
    "uid, queue, partition, payload, headers, transaction_id{}",
    upgraded.empty() ? "" : ", queue_options");
}

void outbox_tables::reject(const std::string& id, const std::string& uid,
                           const std::string& error) {
  constexpr std::string_view sql = R"(
    WITH moved AS (
      DELETE FROM "queen".outbox WHERE id = $1 AND uid = $2 RETURNING *)
    INSERT INTO "queen".outbox_rejected (id, {0}, created_at, error)
    SELECT id, {0}, created_at, $3 FROM moved RETURNING id)";
  const auto statement = fmt::format(sql, message_columns());
  try {
    query(statement, {id, uid, error});
  } catch (const data_error&) { // the database's encoding lacks a character
    query(statement, {id, uid, absl::CHexEscape(error)});
  }
}

// The view outbox_status would count the whole backlog.
table_statistics outbox_tables::statistics() {
  verify_rows_are_visible();
  auto rows = query(R"(
    SELECT greatest(0, extract(epoch FROM clock_timestamp() - created_at)),
      rejected.count, uid
    FROM (SELECT count(*) FROM "queen".outbox_rejected) rejected LEFT JOIN (
      SELECT uid, created_at FROM "queen".outbox ORDER BY id LIMIT 1
    ) oldest ON true)");
  auto& row = rows.at(0);
  return {std::stod(row.at(0)), std::stoll(row.at(1)), row.at(2)};
}

std::vector<rejected_row>
outbox_tables::list_rejected(const rejected_filter& filter, size_t limit) {
  auto list = [&](std::string_view before, std::string_view after) {
    constexpr std::string_view sql = R"(
      SELECT id, uid, {1}left(queue, 500){2}, {1}left(partition, 500){2},
        {1}left(payload::text, 200){2}, error,
        (extract(epoch FROM rejected_at) * 1000000)::bigint
      FROM {0} ORDER BY id LIMIT $3)";
    return query(fmt::format(sql, matching_rejected, before, after),
                 {sql_array(filter.ids), filter.queue, std::to_string(limit)});
  };
  std::vector<sql_row> rows;
  try {
    rows = list("", "");
  } catch (const data_error&) { // a row has no form in UTF-8
    rows = list("encode(convert_to(", ", getdatabaseencoding()), 'escape')");
  }
  std::vector<rejected_row> result;
  for (auto& row : rows)
    result.push_back({std::stoll(row[0]), row[1], row[2], row[3], row[4],
                      row[5], std::stoll(row[6])});
  return result;
}

int64_t outbox_tables::retry_rejected(const rejected_filter& filter) {
  constexpr std::string_view sql = R"(
    WITH moved AS (DELETE FROM {0} RETURNING *),
      inserted AS (
        INSERT INTO "queen".outbox ({1}) SELECT {1} FROM moved ORDER BY id)
    SELECT count(*) FROM moved)";
  auto rows = query(fmt::format(sql, matching_rejected, message_columns()),
                    {sql_array(filter.ids), filter.queue});
  return std::stoll(rows.at(0).at(0));
}

int64_t outbox_tables::delete_rejected(const rejected_filter& filter) {
  constexpr std::string_view sql = R"(
    WITH deleted AS (DELETE FROM {} RETURNING id)
    SELECT count(*) FROM deleted)";
  auto rows = query(fmt::format(sql, matching_rejected),
                    {sql_array(filter.ids), filter.queue});
  return std::stoll(rows.at(0).at(0));
}

} // namespace queen::ctl::outbox
