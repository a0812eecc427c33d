#include "net/ctl/outbox/outbox_broker.hpp"

#include "config/fork_guard.hpp"
#include "net/ctl/command_context.hpp"
#include "net/ctl/outbox/status.hpp"
#include "net/ctl/removed_options.hpp"
#include "net/sdk/cpp/src/wire.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace queen::ctl::outbox {

std::string describe(const client::response& failure) {
  if (failure.status == 0)
    return "no response from the broker: " + failure.why;
  auto body = client::is_json(failure.body) ? client::json_view{failure.body}
                                            : client::json_view{};
  if (failure.is_foreign || body["error"].is_null())
    return fmt::format("unexpected HTTP {} response from the broker or a proxy",
                       failure.status);
  return excerpt(fmt::format(
    "{}: {}", body[body["code"].is_null() ? "reason" : "code"].string(),
    body[body["detail"].is_null() ? "error" : "detail"].string()));
}

void throw_failure(const client::response& failure) {
  if (!failure.is_foreign && (failure.status == 401 || failure.status == 403))
    throw command_error{exit_code::unauthorized,
                        fmt::format("{}; the relay needs a read-write token "
                                    "for the KV namespaces {} and queen-locks",
                                    describe(failure), kv_namespace)};
  if (failure.status == 400 &&
      failure.body.contains(config::fork_rejects_relay))
    throw command_error{exit_code::usage_error,
                        std::string{config::fork_rejects_relay}};
  throw broker_error{describe(failure)};
}

required_queues required_queues_of(std::span<const outbox_row> rows) {
  constexpr size_t header_bytes_max = 4000; // proxies allow little more
  required_queues required;
  std::set<std::string_view> names;
  for (const auto& row : rows) {
    if (!row.queue_options.empty() && names.insert(row.queue).second) {
      if (required.header.size() >= header_bytes_max)
        break;
      required.header.append(required.header.empty() ? "" : ",")
        .append(client::percent_encode(row.queue));
    }
    ++required.row_count;
  }
  return required;
}

client::response outbox_broker::post(std::string target, std::string body) {
  return send({"POST", std::move(target), std::move(body)});
}

client::response outbox_broker::send(client::request request) {
  request.patience = std::chrono::seconds{15};
  request.grace = shutdown_grace;
  return link_.send(std::move(request));
}

std::string outbox_broker::run_operation(const std::string& target,
                                         const std::string& operation,
                                         std::string_view result_field) {
  // A recovery takes several requests. If each failure restarted it, a proxy
  // that fails some of them would keep the relay from ever publishing.
  constexpr int attempts_max = 4;
  client::response response;
  for (int attempt = 0; attempt < attempts_max; ++attempt) {
    response = post(target, R"({"operations":[)" + operation + "]}");
    if (!response.is_foreign ||
        (response.status != 502 && response.status != 503))
      break;
  }
  if (response.good() && client::is_json(response.body))
    for (auto result : client::json_view{response.body}["results"].elements())
      if (!result[result_field].is_null())
        return std::string{result.text()};
  throw_failure(response);
}

std::string outbox_broker::read_key(std::string_view key) {
  return run_operation("/api/v1/kv",
                       fmt::format(R"({{"op":"get","ns":"{}","key":{}}})",
                                   kv_namespace, client::quoted(key)),
                       "found");
}

stored_checkpoint outbox_broker::read_checkpoint() {
  auto text = read_key(name_);
  const client::json_view result{text};
  if (!result["found"].is_true())
    return {};
  auto value = parse_checkpoint(result["value"]);
  auto version = result["version"].integer();
  if (!value || !version)
    throw command_error{
      exit_code::usage_error,
      fmt::format("the key \"{}\" in {} is not a checkpoint of format 1; "
                  "upgrade queenctl if a newer relay wrote it",
                  name_, kv_namespace)};
  return {std::move(*value), *version};
}

stored_claim outbox_broker::read_claim(std::string_view source) {
  auto text = read_key(claim_key(source));
  const client::json_view result{text};
  if (!result["found"].is_true())
    return {};
  auto owner = parse_claim(result["value"]);
  auto version = result["version"].integer();
  if (!owner || !version)
    throw command_error{
      exit_code::usage_error,
      fmt::format("the key \"{}\" in {} is not a claim of format 1; correct "
                  "it, or upgrade queenctl if a newer relay wrote it",
                  claim_key(source), kv_namespace)};
  return {std::move(*owner), *version};
}

client::response outbox_broker::commit(std::span<const outbox_row> rows,
                                       const checkpoint& next,
                                       expected_versions expected) {
  client::request request{"POST", "/api/v1/transaction",
                          transaction_body(rows, name_, next, expected)};
  if (auto required = required_queues_of(rows); !required.header.empty())
    request.headers["Queen-Require-Queues"] = std::move(required.header);
  return send(std::move(request));
}

std::optional<client::response>
outbox_broker::create_queue(const std::string& queue,
                            const std::string& options) {
  auto response =
    post("/api/v1/configure",
         fmt::format(R"({{"queue":{},"mode":"create","options":{}}})",
                     client::quoted(queue), without_removed_options(options)));
  // Invalid options do not matter if the queue exists.
  if (sdk::is_rejection(response, 400)) {
    auto lookup = send(
      {"GET", "/api/v1/resources/queues/" + client::percent_encode(queue)});
    if (lookup.good() || sdk::is_transient(lookup))
      response = std::move(lookup);
  }
  if (response.good() && !response.is_foreign &&
      client::json_view{response.body}["options"].is_object())
    return std::nullopt;
  return response;
}

std::optional<int64_t> outbox_broker::acquire_lock(const std::string& owner,
                                                   std::chrono::seconds ttl) {
  auto text = run_operation(
    "/api/v1/locks",
    fmt::format(R"({{"op":"acquire","name":{},"owner":{},"ttlSeconds":{}}})",
                client::quoted("outbox/" + name_), client::quoted(owner),
                ttl.count()),
    "acquired");
  const client::json_view result{text};
  return result["acquired"].is_true() ? result["token"].integer()
                                      : std::nullopt;
}

void outbox_broker::release_lock(int64_t token) {
  run_operation("/api/v1/locks",
                fmt::format(R"({{"op":"release","name":{},"token":{}}})",
                            client::quoted("outbox/" + name_), token),
                "released");
}

void outbox_broker::write_status(const std::string& status) {
  run_operation(
    "/api/v1/kv",
    fmt::format(
      R"({{"op":"put","ns":"{}","key":{},"value":{},"forever":true}})",
      kv_namespace, client::quoted(name_ + "/status"), status),
    "applied");
}

void outbox_broker::write_unseen_rows(const std::string& report) {
  run_operation(
    "/api/v1/kv",
    fmt::format(
      R"({{"op":"put","ns":"{}","key":{},"value":{},"ttlSeconds":15}})",
      kv_namespace, client::quoted(unseen_rows_key(name_)), report),
    "applied");
}

std::string outbox_broker::read_value(std::string_view key) {
  auto text = read_key(key);
  auto value = client::json_view{text}["value"];
  return value.is_object() ? std::string{value.text()} : "";
}

std::string outbox_broker::read_status() {
  return read_value(name_ + "/status");
}

std::string outbox_broker::read_unseen_rows() {
  return read_value(unseen_rows_key(name_));
}

} // namespace queen::ctl::outbox
