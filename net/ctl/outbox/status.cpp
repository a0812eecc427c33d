#include "net/ctl/outbox/status.hpp"

#include "net/ctl/terminal_text.hpp"

#include <absl/strings/numbers.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace queen::ctl::outbox {

std::string excerpt(std::string_view text) {
  return escape_for_terminal(text.substr(0, 500));
}

std::optional<double> seconds_in(client::json_view value) {
  double seconds = 0;
  if (!absl::SimpleAtod(std::string{value.text()}, &seconds))
    return std::nullopt;
  return seconds;
}

std::string unseen_rows_key(std::string_view name) {
  return fmt::format("unseen:{}", name);
}

std::string unseen_rows_json(const relay_status& copy, double age_seconds) {
  return fmt::format(R"({{"host":{},"database":{},"oldestAgeSeconds":{:.3f}}})",
                     client::quoted(copy.host), client::quoted(copy.database),
                     age_seconds);
}

std::string unseen_rows_warning(client::json_view report) {
  return fmt::format("the waiting relay on {} has rows in {} that the active "
                     "relay does not see; if the database has failed over, "
                     "stop the relays of the former primary",
                     excerpt(report["host"].string()),
                     excerpt(report["database"].string()));
}

std::string status_json(const relay_status& status, const held_queues& held,
                        time_us now) {
  constexpr size_t listed_queues_max = 20;
  std::vector<std::string> queues;
  for (auto& [queue, entry] : held.entries())
    if (queues.size() < listed_queues_max)
      queues.push_back(fmt::format(R"({{"queue":{},"reason":"{}"}})",
                                   client::quoted(excerpt(queue)),
                                   entry.reason));
  std::string oldest_age = "null", rejected_rows = "null", last_error = "null";
  std::string unseen;
  if (status.table) {
    auto age = status.table->oldest_age_seconds;
    // Everything that watches the age then also notices the other database.
    if (auto unseen_age = seconds_in(
          client::json_view{status.unseen_rows}["oldestAgeSeconds"])) {
      unseen = fmt::format(R"(,"unseenRows":{},"ownOldestAgeSeconds":{:.3f})",
                           status.unseen_rows, age);
      age = std::max(age, *unseen_age);
    }
    oldest_age = fmt::format("{:.3f}", age);
    rejected_rows = std::to_string(status.table->rejected_rows);
  }
  if (!status.last_error.empty())
    last_error = fmt::format(R"({{"message":{},"at":"{}"}})",
                             client::quoted(excerpt(status.last_error)),
                             format_iso8601(status.last_error_at));
  return fmt::format(
    R"({{"format":1,"host":{},"rowsPerSecond":{:.1f},"oldestAgeSeconds":{},)"
    R"("heldQueues":[{}],"heldQueueCount":{},"rejectedRows":{},)"
    R"("selectMs":{:.1f},"lastError":{},"updatedAt":"{}","database":{}{}}})",
    client::quoted(status.host), status.rows_per_second, oldest_age,
    fmt::join(queues, ","), held.entries().size(), rejected_rows,
    status.select_ms, last_error, format_iso8601(now),
    client::quoted(status.database), unseen);
}

std::vector<std::string> status_warnings(const client::json_value& status,
                                         double age_seconds,
                                         milliseconds row_age_max) {
  constexpr double stale_seconds = 30;
  std::vector<std::string> warnings;
  if (age_seconds >= stale_seconds)
    warnings.push_back(
      fmt::format("the status is {} old; check that a relay is running",
                  format_duration(age_seconds)));
  if (!client::find(status, "oldestAgeSeconds"))
    warnings.push_back("the relay cannot use the database: " +
                       client::text_at(status, "lastError.message"));
  const std::chrono::duration<double> row_age{
    client::number_at(status, "oldestAgeSeconds")};
  if (row_age.count() > 0 && row_age >= row_age_max)
    warnings.push_back(fmt::format(
      "the oldest row has waited {}; check the held queues and the last error",
      format_duration(row_age.count())));
  if (client::number_at(status, "rejectedRows") > 0)
    warnings.push_back(fmt::format(
      "the broker rejected {}; see \"queenctl outbox rejected list\"",
      pluralize(client::text_at(status, "rejectedRows"), "row")));
  return warnings;
}

} // namespace queen::ctl::outbox
