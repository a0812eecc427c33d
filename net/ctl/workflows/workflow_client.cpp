#include "net/ctl/workflows/workflow_client.hpp"

#include "net/ctl/workflows/run_record.hpp"
#include "net/sdk/cpp/base64.hpp"

#include <fmt/format.h>

#include <set>

namespace queen::ctl {

namespace {

constexpr int64_t page_rows = 1000;
constexpr int attempts_max = 100;
/// The longest start message that an SDK of record format 1 accepts.
constexpr size_t format_1_start_bytes_max =
  (32 << 10) + std::string_view{R"({"type":"start","input":})"}.size();
constexpr std::string_view queue_options =
  R"({"retryLimit":3,"deliveryLimit":5,"retentionEnabled":true,)"
  R"("completedRetentionSeconds":3600,"idlePartitionSeconds":3600})";
constexpr std::string_view queued_record =
  R"({"format":1,"uid":null,"status":"queued","version":null,"parent":null,)"
  R"("pending":{},"pages":0,"tail":[],"resultLease":null,"cancelled":false,)"
  R"("error":null,"startedAt":null,"endedAt":null})";

std::string retry_message(const json_value& record) {
  return fmt::format(R"({{"type":"retry","uid":{}}})",
                     client::quoted(client::text_at(record, "uid")));
}

} // namespace

workflow_client::workflow_client(command_context& ctx, std::string name)
  : ctx_(ctx), name_(std::move(name)), queue_("wf." + name_) {
  if (workflow_of(queue_).empty())
    throw command_error{exit_code::usage_error,
                        fmt::format("invalid workflow name \"{}\": it must "
                                    "match [a-z0-9][a-z0-9_-]{{0,47}}",
                                    name_)};
}

bool workflow_client::require_known() {
  // Unlike the queue's description, this reads none of its partitions.
  const auto response = ctx_.server().call(
    {"GET", client::path(
              {"/api/v1/consumer-groups/workflow/queues/", queue_, "/flow"})});
  if (response.status != 404) {
    ctx_.check_response(response);
    return true;
  }
  const auto runs = ctx_.server().call(
    {"POST", "/api/v1/resources/kv/list",
     fmt::format(R"({{"namespace":"{}","limit":1}})", queue_)});
  // A token that may not list keys cannot tell a deletion from a typo.
  if (runs.status == 403 ||
      client::list_at(ctx_.check_response(runs).body, "rows").Empty())
    throw command_error{exit_code::usage_error,
                        fmt::format("unknown workflow \"{}\": check the name, "
                                    "or start its worker first",
                                    name_)};
  return false;
}

void workflow_client::ensure_queue() {
  if (require_known())
    return;
  ctx_.post("/api/v1/configure", fmt::format(R"({{"queue":"{}","options":{}}})",
                                             queue_, queue_options));
  ctx_.out.warn("the workflow's queue was deleted, and has been created again");
}

json workflow_client::read_key(const std::string& ns, const std::string& key) {
  const auto response = ctx_.get(client::path({"/api/v1/kv/", ns, "/", key}));
  json value;
  if (const auto* found = client::find(response.body, "value"))
    static_cast<json_value&>(value) =
      client::copy(*found, value.GetAllocator());
  return value;
}

json workflow_client::record(const std::string& id) {
  auto value = read_key(queue_, id);
  if (!value.IsNull() && !is_known_format(client::text_at(value, "format")))
    throw command_error{
      exit_code::failure,
      fmt::format("key \"{}\" in {} is not a run record of format 1 to 3; a "
                  "newer SDK needs a newer queenctl",
                  id, queue_)};
  return value;
}

void workflow_client::load_value(const std::string& uid, json_value& holder,
                                 json::AllocatorType& allocator) {
  if (!client::find(holder, "stored"))
    return;
  const auto prefix = uid + "/" + client::text_at(holder, "stored.ref");
  const auto incomplete = [&] {
    return command_error{exit_code::failure,
                         fmt::format("the stored value {} is incomplete; if "
                                     "the run has just restarted, try again",
                                     prefix)};
  };
  std::string text;
  for (int index = 0; index < client::number_at(holder, "stored.chunks");
       ++index) {
    const auto chunk =
      read_key(queue_ + ".values", fmt::format("{}/{}", prefix, index));
    const auto bytes = client::decode_base64(client::text_of(chunk));
    if (!chunk.IsString() || !bytes)
      throw incomplete();
    text += *bytes;
  }
  const auto value = client::read_json(text);
  if (!value)
    throw incomplete();
  holder.EraseMember("stored");
  client::set(holder, "value", client::copy(*value, allocator), allocator);
}

json workflow_client::journal(const json_value& record) {
  json entries{rapidjson::kArrayType};
  const auto append = [&](const json_value& page) {
    for (const auto& entry : page.GetArray())
      entries.PushBack(client::copy(entry, entries.GetAllocator()),
                       entries.GetAllocator());
  };
  for (int page = 0; page < client::number_at(record, "pages"); ++page) {
    const auto key = fmt::format("{}/{}", client::text_at(record, "uid"), page);
    const auto stored = read_key(queue_ + ".journal", key);
    if (!stored.IsArray())
      throw command_error{
        exit_code::failure,
        fmt::format("journal page {} is missing; if the run has just "
                    "restarted, try again",
                    key)};
    append(stored);
  }
  append(client::list_at(record, "tail"));
  const auto uid = client::text_at(record, "uid");
  for (auto& entry : entries.GetArray())
    load_value(uid, entry, entries.GetAllocator());
  return entries;
}

json workflow_client::entries_before_restart(const json_value& record,
                                             int64_t number) {
  constexpr int64_t kept_restarts = 10;
  const auto uid = client::text_at(record, "uid");
  const auto kept = read_key(
    queue_ + ".restarts",
    fmt::format("{}/{}", uid.substr(0, uid.find('.')), number % kept_restarts));
  if (client::text_at(kept, "number") != std::to_string(number))
    throw command_error{
      exit_code::failure,
      fmt::format("no timeline before restart {}: a run keeps those of its "
                  "last ten restarts, for its retention",
                  number)};
  if (client::number_at(kept, "omitted") > 0)
    ctx_.out.warn("only the latest entries before the restart were kept");
  json entries;
  static_cast<json_value&>(entries) =
    client::copy(client::list_at(kept, "entries"), entries.GetAllocator());
  return entries;
}

json workflow_client::dead_letters(const std::string& id) {
  return ctx_
    .get(client::query{"/api/v1/dlq"}
           .add("queue", queue_)
           .add("consumerGroup", "workflow")
           .add("partition", id))
    .body;
}

bool workflow_client::has_unhandled_message(const std::string& id) {
  const auto newest = ctx_.get(client::query{"/api/v1/messages"}
                                 .add("queue", queue_)
                                 .add("partition", id)
                                 .add("consumerGroup", "workflow")
                                 .add("from", "1970-01-01T00:00:00Z")
                                 .add("limit", 1));
  const auto& messages = client::list_at(newest.body, "messages");
  if (messages.Empty())
    return false;
  return client::text_at(messages[0], "status") != "completed" ||
         !client::list_at(dead_letters(id), "messages").Empty();
}

std::string workflow_client::next_retry(const json_value& record) {
  if (client::text_at(record, "status") != "blocked")
    return "";
  const auto key = client::text_at(record, "uid") + ":retry";
  return client::text_at(
    ctx_.get(client::path({"/api/v1/timers/", queue_, "/", key})).body,
    "deliverAt");
}

void workflow_client::each_key(const std::string& ns, std::string_view prefix,
                               const key_visitor& visit) {
  std::string after;
  do {
    const auto page = ctx_.post(
      "/api/v1/resources/kv/list",
      fmt::format(R"({{"namespace":{},"prefix":{},"after":{},"limit":{}}})",
                  client::quoted(ns), client::quoted(prefix),
                  client::quoted(after), page_rows));
    for (const auto& row : client::list_at(page.body, "rows").GetArray()) {
      if (client::flag_at(row, "encrypted"))
        throw command_error{
          exit_code::failure,
          "the node cannot decrypt a run; see `queenctl encryption status`"};
      if (!visit(client::text_at(row, "key").substr(prefix.size()),
                 row["value"]))
        return;
    }
    after = client::text_at(page.body, "nextAfter");
  } while (!after.empty());
}

void workflow_client::each_record(const key_visitor& visit) {
  each_key(queue_, "", visit);
}

void workflow_client::each_index_key(std::string_view prefix,
                                     const key_visitor& visit) {
  each_key(queue_ + ".index", prefix, visit);
}

void workflow_client::each_stalled(const key_visitor& visit) {
  std::set<std::string> seen;
  for (int64_t offset = 0;;) {
    const auto page = ctx_.get(client::query{"/api/v1/dlq"}
                                 .add("queue", queue_)
                                 .add("consumerGroup", "workflow")
                                 .add("payload", "false")
                                 .add("limit", page_rows)
                                 .add("offset", offset));
    const auto& letters = client::list_at(page.body, "messages");
    if (letters.Empty())
      return;
    offset += letters.Size();
    for (const auto& letter : letters.GetArray()) {
      const auto id = client::text_at(letter, "partition");
      if (id.size() > run_id_bytes_max || !seen.insert(id).second)
        continue;
      const auto stored = read_key(queue_, id);
      if (!has_ended(stored) && !visit(id, stored))
        return;
    }
  }
}

json workflow_client::transact(const std::string& id,
                               const std::string& message,
                               const std::string& kv_operation,
                               const std::string& transaction_id) {
  const auto named =
    transaction_id.empty()
      ? std::string{}
      : fmt::format(R"(,"transactionId":"{}")", transaction_id);
  auto response = ctx_.post(
    "/api/v1/transaction",
    fmt::format(R"({{"operations":[{{"type":"push","queue":"{}",)"
                R"("partition":{},"payload":{}{}}}],"kv":[{}]}})",
                queue_, client::quoted(id), message, named, kv_operation));
  if (!client::flag_at(response.body, "success") &&
      client::text_at(response.body, "reason") != "kv_precondition")
    throw command_error{exit_code::failure,
                        "the transaction was rolled back: " +
                          client::text_at(response.body, "error")};
  return std::move(response.body);
}

std::string workflow_client::put_record(const std::string& id,
                                        const json_value& record,
                                        const std::string& version) const {
  return fmt::format(R"({{"op":"put","ns":"{}","key":{},"value":{},)"
                     R"("expect":{},"required":true,"forever":true}})",
                     queue_, client::quoted(id), client::write_json(record),
                     version);
}

std::string workflow_client::delete_key(std::string_view suffix,
                                        const std::string& key) const {
  return fmt::format(R"({{"op":"delete","ns":"{}.{}","key":{}}})", queue_,
                     suffix, client::quoted(key));
}

std::string workflow_client::keep_termination(const std::string& id,
                                              const json_value& record) {
  if (!client::flag_at(record, "hasChildren"))
    return {};
  const auto hint =
    ctx_.get(client::path({"/api/v1/kv/", queue_ + ".cancel", "/", id})).body;
  if (client::text_at(hint, "value") != "terminate")
    return {};
  const auto uid = client::text_at(record, "uid");
  return fmt::format(
    R"(,{{"op":"put","ns":"{}.seen","key":{},"value":true,"forever":true}})",
    queue_, client::quoted("terminated/" + uid.substr(0, uid.find('.'))));
}

bool workflow_client::start(const std::string& id, const std::string& message,
                            bool again) {
  json conflict;
  for (int attempt = 0; attempt < attempts_max; ++attempt) {
    const auto* previous = client::find(conflict, "value");
    const bool replaces = previous && again && has_ended(*previous);
    // Such a record holds early signals, which the run must keep.
    const bool is_unstarted =
      client::text_at(conflict, "value.status") == "unstarted";
    if (previous && !replaces && !is_unstarted)
      return false;
    auto queued =
      client::read_json(previous && is_unstarted ? client::write_json(*previous)
                                                 : std::string{queued_record})
        .value();
    auto& allocator = queued.GetAllocator();
    const auto start_id = client::new_idempotency_key();
    client::set(queued, "status", "queued", allocator);
    client::set(queued, "startId", start_id, allocator);
    if (replaces || message.size() > format_1_start_bytes_max)
      client::set(queued, "format", json_value{2}, allocator);
    if (replaces) {
      const auto generation =
        static_cast<int64_t>(client::number_at(conflict, "value.generation"));
      client::set(queued, "again", json_value{true}, allocator);
      client::set(queued, "generation", json_value{generation + 1}, allocator);
      if (client::find(*previous, "schedule"))
        client::set(queued, "schedule", client::text_at(*previous, "schedule"),
                    allocator);
    }
    auto operations = put_record(
      id, queued, previous ? client::text_at(conflict, "version") : "0");
    if (replaces)
      operations +=
        fmt::format(",{},{}{}", delete_key("index", "failed/" + id),
                    delete_key("cancel", id), keep_termination(id, *previous));
    conflict = transact(id, message, operations, start_id);
    if (client::flag_at(conflict, "success"))
      return true;
  }
  throw command_error{exit_code::failure,
                      "signals keep changing the run's record; try again"};
}

std::string workflow_client::retry(const std::string& id) {
  for (int attempt = 0; attempt < attempts_max; ++attempt) {
    auto row = ctx_.get(client::path({"/api/v1/kv/", queue_, "/", id})).body;
    if (!client::find(row, "value"))
      return "it does not exist";
    auto& stored = row["value"];
    if (!is_known_format(client::text_at(stored, "format")))
      return "its record needs a newer queenctl";
    if (auto obstacle = retry_obstacle(stored); !obstacle.empty())
      return obstacle;
    const auto hint =
      ctx_.get(client::path({"/api/v1/kv/", queue_ + ".cancel", "/", id})).body;
    if (const auto request = client::text_at(hint, "value");
        request == "terminate" ||
        (request == "cancel" && !client::flag_at(stored, "cancelled")))
      return fmt::format("a request to {} it is pending", request);
    if (client::number_at(stored, "format") < 2)
      client::set(stored, "format", json_value{2}, row.GetAllocator());
    client::set(stored, "status", "queued", row.GetAllocator());
    for (const char* field : {"error", "endedAt"})
      client::set(stored, field, json_value{}, row.GetAllocator());
    const auto operations = fmt::format(
      "{},{}", put_record(id, stored, client::text_at(row, "version")),
      delete_key("index", "failed/" + id));
    if (client::flag_at(transact(id, retry_message(stored), operations),
                        "success"))
      return "";
  }
  return "its record keeps changing";
}

bool workflow_client::wake(const std::string& id, const json_value& record) {
  return client::find(record, "uid") && !has_ended(record) &&
         push(id, retry_message(record));
}

bool workflow_client::push(const std::string& id, const std::string& message,
                           const std::string& key) {
  const auto response = ctx_.post(
    "/api/v1/push",
    fmt::format(R"({{"items":[{{"queue":"{}","partition":{},"payload":{},)"
                R"("transactionId":{}}}]}})",
                queue_, client::quoted(id), message,
                key.empty() ? "null" : client::quoted(key)));
  const auto status = response.body.IsArray() && !response.body.Empty()
                        ? client::text_at(response.body[0], "status")
                        : "";
  if (status != "queued" && status != "duplicate")
    throw command_error{exit_code::failure,
                        "the push failed: " + response.text};
  return status == "queued";
}

void workflow_client::stop(const std::string& id, std::string_view type) {
  // A cancellation must not replace a termination.
  transact(id, fmt::format(R"({{"type":"{}"}})", type),
           fmt::format(R"({{"op":"{}","ns":"{}.cancel","key":{},)"
                       R"("value":"{}","forever":true}})",
                       type == "cancel" ? "putIfAbsent" : "put", queue_,
                       client::quoted(id), type));
}

void workflow_client::dismiss(const std::string& id) {
  ctx_.post("/api/v1/kv", fmt::format(R"({{"operations":[{}]}})",
                                      delete_key("index", "failed/" + id)));
}

void workflow_client::accept_keys(const std::string& id) {
  push(id, R"({"type":"signal","name":"queen:accept-keys"})");
}

int64_t workflow_client::accept_all_keys() {
  // Workers compare the time of this write with that of the restore.
  ctx_.post("/api/v1/kv",
            fmt::format(R"({{"operations":[{{"op":"put","ns":"{}.probe",)"
                        R"("key":"accepted","value":true,"forever":true}}]}})",
                        queue_));
  int64_t waiting = 0;
  each_index_key("blocked/", [&](const std::string& id, const json_value& row) {
    if (client::text_at(row, "error.code") == "ambiguous_key") {
      accept_keys(id);
      ++waiting;
    }
    return true;
  });
  return waiting;
}

json workflow_client::replay_dead_letters(const std::string& id) {
  return ctx_
    .post("/api/v1/dlq/replay",
          fmt::format(
            R"({{"queue":"{}","partition":{},"consumerGroup":"workflow"}})",
            queue_, client::quoted(id)))
    .body;
}

} // namespace queen::ctl
