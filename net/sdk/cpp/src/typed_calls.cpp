// The methods of `client`: each builds one request and reads its response.

#include "net/sdk/cpp/client.hpp"
#include "net/sdk/cpp/src/client_core.hpp"
#include "net/sdk/cpp/src/delayed_push.hpp"
#include "net/sdk/cpp/src/split_push.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace queen::sdk {

namespace {

kv_entry read_kv_entry(json_view row) {
  if (row["encrypted"].is_true())
    throw error{500, "internal",
                "the broker cannot decrypt the value of " +
                  row["key"].string()};
  return {row["key"].string(), std::string{row["value"].text()},
          row["version"].integer().value_or(0)};
}

std::vector<kv_entry> read_kv_rows(client_core& core,
                                   const object_builder& operation) {
  auto response =
    core.send(operations_request("/api/v1/kv", operation.finish()));
  std::vector<kv_entry> rows;
  for (auto row : only_result(response)["rows"].elements())
    rows.push_back(read_kv_entry(row));
  return rows;
}

kv_result write_kv_row(client_core& core, const object_builder& operation) {
  auto response =
    core.write(operations_request("/api/v1/kv", operation.finish()));
  auto result = only_result(response);
  auto row = read_kv_entry(result);
  return {result["applied"].is_true(), result["reason"].string(), row.value,
          row.version};
}

std::string write_timer(client_core& core, std::string_view op,
                        const queue& target, const timer& entry) {
  auto request =
    operations_request("/api/v1/timers", timer_operation(op, target, entry));
  core.create_if_absent(target);
  request.queues.emplace(target.name, options_json(target.options));
  auto response = core.write(std::move(request));
  return only_result(response)["deliverAt"].string();
}

std::vector<kv_entry> list_namespace(client_core& core, const std::string& ns,
                                     const std::string& after, int limit) {
  auto response = core.send({.method = "POST",
                             .target = "/api/v1/resources/kv/list",
                             .body = object_builder{}
                                       .text("namespace", ns)
                                       .optional_text("after", after)
                                       .number("limit", limit)
                                       .finish(),
                             .expected_member = "rows"});
  std::vector<kv_entry> rows;
  for (auto row : body_of(response)["rows"].elements())
    rows.push_back(read_kv_entry(row));
  return rows;
}

/// Sends a lock operation; `outcome` is the member that says whether it won.
std::optional<permit> change_permit(client_core& core, permit lock,
                                    object_builder operation,
                                    std::string_view outcome) {
  operation.text("name", lock.name);
  auto response =
    core.write(operations_request("/api/v1/locks", operation.finish()));
  auto result = only_result(response);
  if (!result[outcome].is_true())
    return std::nullopt;
  lock.slot = result["slot"].integer().value_or(0);
  lock.token = result["token"].integer().value_or(0);
  return lock;
}

} // namespace

client::client(client_options options)
  : core_(std::make_shared<client_core>(std::move(options))) {}

void client::configure(const queue& definition) const {
  auto response =
    core_->write({"POST", "/api/v1/configure", configure_body(definition)});
  core_->log_warnings(body_of(response));
  core_->definitions().remember(definition.name);
}

bool client::delete_queue(const std::string& name) const {
  auto response =
    core_->write({"DELETE", http::path({"/api/v1/resources/queues/", name})});
  core_->definitions().forget(name);
  return body_of(response)["existed"].is_true();
}

std::optional<queue_description>
client::describe(const std::string& name) const {
  auto response =
    core_->send({"GET", http::path({"/api/v1/resources/queues/", name})});
  if (is_rejection(response, 404))
    return std::nullopt;
  auto body = body_of(response);
  auto totals = body["totals"];
  return queue_description{body["partitionCount"].integer().value_or(0),
                           totals["pending"].integer().value_or(0),
                           totals["processing"].integer().value_or(0),
                           totals["deadLetter"].integer().value_or(0),
                           body["retainedBytes"].integer().value_or(0),
                           body["storedBytes"].integer(),
                           std::string{body["options"].text()}};
}

std::vector<waiting_partition> client::explain(const std::string& queue_name,
                                               const std::string& group) const {
  http::query target{http::path({"/api/v1/pop/queue/", queue_name})};
  auto response = core_->send(
    {"GET", target.add("consumerGroup", group).add("explain", "true")});
  std::vector<waiting_partition> partitions;
  for (auto row : body_of(response)["partitions"].elements())
    partitions.push_back({row["partition"].string(),
                          row["pending"].integer().value_or(0),
                          row["state"].string(), row["until"].string()});
  return partitions;
}

std::vector<push_result>
client::push(const queue& target, const std::vector<new_message>& items) const {
  if (needs_several_requests(target, items))
    return push_in_parts(*core_, target, items);
  return core_->pushes().push(target, items);
}

push_result client::push_one(const queue& target,
                             const new_message& item) const {
  return push(target, std::vector<new_message>(1, item)).front();
}

std::vector<message> client::pop(const std::string& queue_name,
                                 const pop_options& options) const {
  auto request = pop_request(queue_name, options);
  request.headers[pop_name_header] = http::new_idempotency_key();
  return read_messages(core_->write(std::move(request)));
}

ack_result client::ack(const message& input, const ack_options& options) const {
  auto response =
    core_->write({"POST", "/api/v1/ack", ack_fields(input, options).finish()});
  auto results = body_of(response).elements();
  if (results.empty())
    throw error_of(response);
  // A single ack cannot be behind a failure of the same request.
  if (const auto code = results[0]["code"].string();
      code == "earlier_unfinished")
    throw error{
      response.status, code,
      fmt::format("the ack of \"{}\" was rejected, because an earlier message "
                  "of its partition is unfinished; ack the earlier messages "
                  "first, or set ack_options::through to complete them too",
                  input.transaction_id)};
  return {results[0]["success"].is_true(), results[0]["dlq"].is_true(),
          results[0]["error"].string()};
}

bool client::renew(const std::string& lease_id,
                   std::chrono::seconds length) const {
  auto response = core_->write(renew_request(lease_id, length));
  return body_of(response)["success"].is_true();
}

commit_result client::commit(const transaction& operations) const {
  if (operations.empty())
    throw std::invalid_argument("the transaction is empty");
  core_->create_if_absent(operations);
  auto request = transaction_request(operations.body());
  request.queues = operations.definitions();
  auto response = core_->write(std::move(request));
  auto body = body_of(response);
  bool committed = body["success"].is_true();
  const bool lost_once =
    !committed && body["reason"].string() == "kv_precondition" &&
    operations.is_once(body["failedIndex"].integer().value_or(-1));
  if (!committed && !lost_once)
    throw error_of(response);
  return {committed, response.body};
}

std::optional<kv_entry> client::get(const std::string& ns,
                                    const std::string& key) const {
  auto rows = get_many(ns, {key});
  return rows.empty() ? std::nullopt : std::optional{rows.front()};
}

std::vector<kv_entry>
client::get_many(const std::string& ns,
                 const std::vector<std::string>& keys) const {
  std::vector<std::string> quoted;
  for (auto& key : keys)
    quoted.push_back(json_string(key));
  return read_kv_rows(
    *core_, object_builder{}
              .text("op", "getMany")
              .text("ns", ns)
              .json("keys", fmt::format("[{}]", fmt::join(quoted, ","))));
}

std::vector<kv_entry> client::get_prefix(const std::string& ns,
                                         const std::string& prefix,
                                         const std::string& after,
                                         int limit) const {
  if (prefix.empty())
    return list_namespace(*core_, ns, after, limit);
  return read_kv_rows(*core_, object_builder{}
                                .text("op", "getPrefix")
                                .text("ns", ns)
                                .text("prefix", prefix)
                                .optional_text("after", after)
                                .number("limit", limit));
}

kv_result client::put(const std::string& ns, const std::string& key,
                      const std::string& value, expiry lifetime,
                      std::optional<int64_t> expect) const {
  return write_kv_row(*core_, kv_operation("put", ns, key)
                                .json("value", checked_json(value))
                                .lifetime(lifetime)
                                .number("expect", expect));
}

kv_result client::remove(const std::string& ns, const std::string& key,
                         std::optional<int64_t> expect) const {
  return write_kv_row(*core_,
                      kv_operation("delete", ns, key).number("expect", expect));
}

kv_result client::incr(const std::string& ns, const std::string& key,
                       int64_t delta, expiry lifetime,
                       incr_bounds bounds) const {
  return write_kv_row(*core_, kv_operation("incr", ns, key)
                                .number("delta", delta)
                                .number("min", bounds.min)
                                .number("max", bounds.max)
                                .lifetime(lifetime));
}

std::string client::schedule(const queue& target, const timer& entry) const {
  return write_timer(*core_, "schedule", target, entry);
}

std::string client::ensure(const queue& target, const timer& entry) const {
  return write_timer(*core_, "ensure", target, entry);
}

bool client::cancel(const queue& target, const std::string& key) const {
  auto response = core_->write(
    {"DELETE", http::path({"/api/v1/timers/", target.name, "/", key})});
  return body_of(response)["ok"].is_true();
}

std::optional<permit> client::acquire(const std::string& name,
                                      const std::string& owner,
                                      std::chrono::seconds ttl,
                                      int limit) const {
  return change_permit(*core_, {name, owner},
                       object_builder{}
                         .text("op", "acquire")
                         .optional_text("owner", owner)
                         .number("ttlSeconds", ttl.count())
                         .number("limit", limit),
                       "acquired");
}

std::optional<permit> client::renew(const permit& lock,
                                    std::chrono::seconds ttl) const {
  return change_permit(*core_, lock,
                       object_builder{}
                         .text("op", "renew")
                         .optional_text("owner", lock.owner)
                         .number("ttlSeconds", ttl.count())
                         .number("slot", lock.slot)
                         .number("token", lock.token),
                       "renewed");
}

bool client::release(const permit& lock) const {
  return change_permit(*core_, lock,
                       object_builder{}
                         .text("op", "release")
                         .number("slot", lock.slot)
                         .number("token", lock.token),
                       "released")
    .has_value();
}

std::vector<dead_letter> client::dead_letters(const std::string& queue_name,
                                              const std::string& group,
                                              int limit, int offset) const {
  auto response = core_->send({"GET", http::query{"/api/v1/dlq"}
                                        .add("queue", queue_name)
                                        .add("consumerGroup", group)
                                        .add("limit", limit)
                                        .add("offset", offset)});
  std::vector<dead_letter> records;
  for (auto row : body_of(response)["messages"].elements())
    records.push_back({row["id"].string(), row["partition"].string(),
                       row["consumerGroup"].string(),
                       row["errorMessage"].string(),
                       std::string{row["data"].text()}});
  return records;
}

bool client::replay(const std::string& dead_letter_id) const {
  auto response = core_->write(
    {"POST", http::path({"/api/v1/dlq/", dead_letter_id, "/replay"}), "{}"});
  return !is_rejection(response, 404) &&
         body_of(response)["result"].string() == "moved";
}

std::string client::call(const std::string& method, const std::string& target,
                         const std::string& body) const {
  http::request request{method, target, body};
  request.accepts_text = true;
  bool only_reads = method == "GET" && !target.starts_with("/api/v1/pop");
  auto response = only_reads ? core_->send(request) : core_->write(request);
  if (!response.good())
    throw error_of(response);
  return response.body;
}

} // namespace queen::sdk
