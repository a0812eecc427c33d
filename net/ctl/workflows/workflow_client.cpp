#include "net/ctl/workflows/workflow_client.hpp"

#include "net/ctl/workflows/run_record.hpp"

#include <fmt/format.h>

#include <set>

namespace queen::ctl {

namespace {

constexpr int64_t page_rows = 1000;
constexpr std::string_view queued_record =
  R"({"format":1,"uid":null,"status":"queued","version":null,"parent":null,)"
  R"("pending":{},"pages":0,"tail":[],"resultLease":null,"cancelled":false,)"
  R"("error":null,"startedAt":null,"endedAt":null})";

} // namespace

workflow_client::workflow_client(command_context& ctx, std::string name)
  : ctx_(ctx), name_(std::move(name)), queue_("wf." + name_) {
  if (workflow_of(queue_).empty())
    throw command_error{exit_code::usage_error,
                        fmt::format("invalid workflow name \"{}\": it must "
                                    "match [a-z0-9][a-z0-9_-]{{0,47}}",
                                    name_)};
}

void workflow_client::require_queue() {
  // Unlike the queue's description, this reads none of its partitions.
  const auto response = ctx_.server().call(
    {"GET", client::path(
              {"/api/v1/consumer-groups/workflow/queues/", queue_, "/flow"})});
  if (response.status == 404)
    throw command_error{exit_code::usage_error,
                        fmt::format("unknown workflow \"{}\": check the name, "
                                    "or start its worker first",
                                    name_)};
  ctx_.check_response(response);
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
  if (!value.IsNull() && client::text_at(value, "format") != "1")
    throw command_error{
      exit_code::failure,
      fmt::format("key \"{}\" in {} is not a run record of format 1; a newer "
                  "SDK needs a newer queenctl",
                  id, queue_)};
  return value;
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
    for (const auto& row : client::list_at(page.body, "rows").GetArray())
      if (!visit(client::text_at(row, "key").substr(prefix.size()),
                 row["value"]))
        return;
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
                               const std::string& kv_operation) {
  auto response =
    ctx_.post("/api/v1/transaction",
              fmt::format(R"({{"operations":[{{"type":"push","queue":"{}",)"
                          R"("partition":{},"payload":{}}}],"kv":[{}]}})",
                          queue_, client::quoted(id), message, kv_operation));
  if (!client::flag_at(response.body, "success") &&
      client::text_at(response.body, "reason") != "kv_precondition")
    throw command_error{exit_code::failure,
                        "the transaction was rolled back: " +
                          client::text_at(response.body, "error")};
  return std::move(response.body);
}

bool workflow_client::start(const std::string& id, const std::string& message) {
  constexpr int attempts_max = 100;
  std::string value{queued_record}, version = "0";
  for (int attempt = 0; attempt < attempts_max; ++attempt) {
    auto outcome =
      transact(id, message,
               fmt::format(R"({{"op":"put","ns":"{}","key":{},"value":{},)"
                           R"("expect":{},"required":true,"forever":true}})",
                           queue_, client::quoted(id), value, version));
    if (client::flag_at(outcome, "success"))
      return true;
    if (client::text_at(outcome, "kvReason") == "absent") { // it has expired
      value = queued_record;
      version = std::to_string(0);
      continue;
    }
    if (client::text_at(outcome, "value.status") != "unstarted")
      return false;
    // The record holds early signals, which the run must keep.
    client::set(outcome["value"], "status", "queued", outcome.GetAllocator());
    value = client::write_json(outcome["value"]);
    version = client::text_at(outcome, "version");
  }
  throw command_error{exit_code::failure,
                      "signals keep changing the run's record; try again"};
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
  transact(id, fmt::format(R"({{"type":"{}"}})", type),
           fmt::format(R"({{"op":"put","ns":"{}.cancel","key":{},)"
                       R"("value":"{}","ttlSeconds":3600}})",
                       queue_, client::quoted(id), type));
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
