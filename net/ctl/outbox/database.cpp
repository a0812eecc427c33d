#include "net/ctl/outbox/database.hpp"

#include "net/ctl/command_context.hpp"
#include "net/ctl/outbox/connection_string.hpp"

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>
#include <fmt/format.h>

#include <algorithm>
#include <future>

#include <poll.h>
#include <sys/stat.h>

namespace queen::ctl::outbox {

constexpr int wait_slice_ms = 100;

std::string sql_array(const std::vector<std::string>& elements) {
  std::string text = "{";
  for (auto& element : elements) {
    text += text.size() == 1 ? "\"" : ",\"";
    for (char c : element) {
      if (c == '"' || c == '\\')
        text += '\\';
      text += c;
    }
    text += '"';
  }
  return text + "}";
}

database_error read_only_error() {
  return database_error{
    "the PostgreSQL server is a standby or read-only; connect to the primary, "
    "with default_transaction_read_only off"};
}

database::database(std::string file)
  : file_(std::move(file)),
    connection_string_(file_.empty() ? "" : read_connection_string(file_)),
    connection_(nullptr, pq().finish) {
  verify_libpq_variables();
}

void database::connect() {
  if (connection_)
    return;
  // The password may have been rotated. A pipe can be read only once.
  struct stat file_status {};
  if (::stat(file_.c_str(), &file_status) == 0 &&
      S_ISREG(file_status.st_mode)) {
    try {
      connection_string_ = read_connection_string(file_);
    } catch (const command_error& error) {
      throw database_error{error.what()};
    }
  }
  // The connection string overrides the options before it.
  const std::pair<const char*, const char*> options[] = {
    {"fallback_application_name", "queenctl outbox"},
    {"target_session_attrs", "read-write"},
    {"connect_timeout", "10"},
    {"keepalives_idle", "10"},
    {"keepalives_interval", "5"},
    {"tcp_user_timeout", "30000"},
    {"dbname", connection_string_.c_str()},
    {"client_encoding", "UTF8"},
    {nullptr, nullptr}};
  std::vector<const char*> keywords, values;
  for (auto [keyword, value] : options) {
    keywords.push_back(keyword);
    values.push_back(value);
  }
  // libpq's nonblocking functions would ignore connect_timeout, and so never
  // try the next host.
  auto connecting = std::async(std::launch::async, [&] {
    return decltype(connection_){
      pq().connectdbParams(keywords.data(), values.data(), 1), pq().finish};
  });
  while (connecting.wait_for(milliseconds{wait_slice_ms}) !=
         std::future_status::ready)
    while_waiting_();
  connection_ = connecting.get();
  if (pq().status(connection_.get()) != libpq::connection_ok) {
    auto cause = last_error();
    throw database_error{fmt::format(
      "cannot connect to PostgreSQL: {} ({})", cause,
      cause.contains("read-only") ? read_only_error().what()
      : file_.empty()
        ? "pass --database-file, or check the PG* variables"
        : "check the server and the connection string in " + file_)};
  }
  address_ =
    fmt::format("{}:{}/{}", pq().host(connection_.get()),
                pq().port(connection_.get()), pq().db(connection_.get()));
  // Such a database stores any bytes. If it had to send UTF-8, one invalid row
  // would fail every select instead of being rejected by the broker.
  auto encoding = pq().parameterStatus(connection_.get(), "server_encoding");
  if (encoding && encoding == std::string_view{"SQL_ASCII"} &&
      pq().setClientEncoding(connection_.get(), "SQL_ASCII") != 0)
    throw connection_lost();
}

std::string database::last_error() const {
  std::string text = pq().errorMessage(connection_.get());
  std::ranges::replace_if(text, absl::ascii_isspace, ' ');
  absl::RemoveExtraAsciiWhitespace(&text);
  return text;
}

database_error database::connection_lost() const {
  return database_error{"lost the connection to PostgreSQL: " + last_error()};
}

// TCP keepalives detect a dead server. A statement has no timeout: an abandoned
// one that waits for a lock or a standby would keep its server process, and the
// retries would use up the application's connections.
database::result_ptr database::next_result() {
  auto deadline = client::clock::now() + shutdown_grace;
  while (pq().isBusy(connection_.get()) != 0) {
    if (!command_context::interrupted)
      deadline = client::clock::now() + shutdown_grace;
    else if (client::clock::now() > deadline)
      throw database_error{"interrupted while waiting for PostgreSQL"};
    pollfd input{pq().socket(connection_.get()), POLLIN, 0};
    ::poll(&input, 1, wait_slice_ms);
    while_waiting_();
    if (pq().consumeInput(connection_.get()) == 0)
      throw connection_lost();
  }
  return {pq().getResult(connection_.get()), pq().clear};
}

void database::check_result(const pg_result& result) const {
  const int status = pq().resultStatus(&result);
  if (status == libpq::tuples_ok || status == libpq::command_ok)
    return;
  const char* code = pq().resultErrorField(&result, libpq::sqlstate_field);
  const char* message = pq().resultErrorField(&result, libpq::message_field);
  if (!code || !message)
    throw connection_lost();
  constexpr std::string_view undefined_object = "3F000 42P01 42703";
  constexpr std::string_view insufficient_privilege = "42501";
  if (contains_word(code, undefined_object))
    throw setup_error{fmt::format(
      "the outbox schema is missing: {}; apply the output of \"queenctl "
      "postgres schema\", or check the database name and --schema",
      message)};
  if (code == insufficient_privilege)
    throw setup_error{
      fmt::format("{}; GRANT the role USAGE on the schema, SELECT on meta, and "
                  "SELECT, INSERT, DELETE on outbox and outbox_rejected",
                  message)};
  auto text = fmt::format("PostgreSQL returned an error: {} (SQLSTATE {})",
                          message, code);
  if (std::string_view{code}.starts_with("22"))
    throw data_error{text};
  throw database_error{text};
}

std::string
database::with_literals(const std::string& sql,
                        const std::vector<std::string>& parameters) {
  std::vector<std::pair<std::string, std::string>> literals;
  for (auto& parameter : parameters) {
    const std::unique_ptr<char, void (*)(void*)> literal{
      pq().escapeLiteral(connection_.get(), parameter.data(), parameter.size()),
      pq().freemem};
    if (!literal)
      throw data_error{"cannot send a value to PostgreSQL: " + last_error()};
    literals.emplace_back(fmt::format("${}", literals.size() + 1),
                          literal.get());
  }
  return absl::StrReplaceAll(sql, literals);
}

// At a default isolation of serializable, each poll would make the
// application's pushes fail. A pooler keeps no session setting, and only a
// query without separate parameters can hold two statements.
std::vector<sql_row>
database::query(const std::string& sql,
                const std::vector<std::string>& parameters) {
  connect();
  const auto text = "SET TRANSACTION ISOLATION LEVEL READ COMMITTED;" +
                    with_literals(sql, parameters);
  if (pq().sendQuery(connection_.get(), text.c_str()) == 0)
    throw connection_lost();
  // The commit follows the rows, and its failure is a further result.
  std::vector<result_ptr> results;
  while (auto result = next_result())
    results.push_back(std::move(result));
  std::vector<sql_row> rows;
  for (auto& result : results) {
    check_result(*result);
    const int width = pq().nfields(result.get());
    for (int row = 0; row < pq().ntuples(result.get()); ++row) {
      rows.emplace_back().reserve(width);
      for (int field = 0; field < width; ++field)
        rows.back().emplace_back(pq().getvalue(result.get(), row, field));
    }
  }
  if (pq().status(connection_.get()) != libpq::connection_ok)
    throw connection_lost();
  return rows;
}

} // namespace queen::ctl::outbox
