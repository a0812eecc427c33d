#include "net/ctl/workflows/run_record.hpp"

#include "net/ctl/time_format.hpp"

namespace queen::ctl {

namespace {

/// Keeps the difference between null and absent.
void copy_member(json_value& row, const json_value& from, const char* name,
                 json::AllocatorType& allocator) {
  if (from.IsObject() && from.HasMember(name))
    client::set(row, name, client::copy(from[name], allocator), allocator);
}

/// Converts milliseconds since 1970 to ISO 8601.
void copy_time(json_value& row, const json_value& from, const char* name,
               json::AllocatorType& allocator) {
  constexpr double year_10000_ms = 253'402'300'800'000;
  const double ms = client::number_at(from, name, -1);
  if (ms >= 0 && ms < year_10000_ms)
    client::set(row, name, format_iso8601(static_cast<time_us>(ms) * 1000),
                allocator);
  else
    copy_member(row, from, name, allocator);
}

std::string_view wait_reason(std::string_view operation,
                             const json_value& state) {
  if (client::find(state, "task"))
    return "function";
  if (client::text_at(state, "key") == "awaited")
    return "consent";
  if (operation.starts_with("run:"))
    return client::find(state, "until") ? "retry" : "worker";
  if (operation.starts_with("receive:"))
    return "signal";
  return operation.starts_with("call:") ? "child" : "timer";
}

std::string_view event_of(const json_value& entry) {
  if (client::find(entry, "start"))
    return "started";
  if (client::find(entry, "signal"))
    return "signal";
  if (client::find(entry, "cancel"))
    return "cancellation";
  if (client::find(entry, "retry"))
    return "retried";
  if (client::find(entry, "error"))
    return "failed";
  return client::text_at(entry, "op").starts_with("receive:") ? "timeout"
                                                              : "completed";
}

} // namespace

std::string workflow_of(std::string_view resource) {
  constexpr std::string_view prefix = "wf.";
  constexpr size_t length_max = 48;
  if (!resource.starts_with(prefix))
    return "";
  const auto name = resource.substr(prefix.size());
  const bool valid =
    name.size() <= length_max && name.find_first_of("_-") != 0 &&
    name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_-") ==
      std::string_view::npos;
  return valid ? std::string{name} : "";
}

bool is_known_format(std::string_view format) {
  return format == "1" || format == "2" || format == "3";
}

bool has_ended(const json_value& record) {
  return contains_word(client::text_at(record, "status"),
                       "completed failed cancelled");
}

std::string retry_obstacle(const json_value& record) {
  if (record.IsNull())
    return "it does not exist";
  if (const auto status = client::text_at(record, "status"); status != "failed")
    return "it is " + status;
  if (const auto code = client::text_at(record, "error.code");
      code != "step_failed")
    return "it failed with " + code + ", not in a function";
  if (client::find(record, "parent"))
    return "it is a child, and its parent has received the failure";
  return client::text_at(record, "noRetry");
}

json_value summarize_run(std::string_view workflow, std::string_view id,
                         const json_value& record,
                         json::AllocatorType& allocator) {
  json_value row{rapidjson::kObjectType};
  client::set(row, "workflow", workflow, allocator);
  client::set(row, "id", id, allocator);
  for (const char* name : {"status", "version", "parent", "value", "stored",
                           "error", "progress", "cancelling"})
    copy_member(row, record, name, allocator);
  for (const char* name : {"startAt", "startedAt", "endedAt"})
    copy_time(row, record, name, allocator);
  auto pending = describe_pending(record, allocator);
  json_value operations{rapidjson::kArrayType};
  for (const auto& operation : pending.GetArray()) {
    operations.PushBack(client::copy(operation["operation"], allocator),
                        allocator);
    if (!client::find(row, "error"))
      copy_member(row, operation, "error", allocator);
  }
  if (!operations.Empty())
    client::set(row, "waitingFor", std::move(operations), allocator);
  client::set(row, "pending", std::move(pending), allocator);
  return row;
}

json_value describe_pending(const json_value& record,
                            json::AllocatorType& allocator) {
  json_value rows{rapidjson::kArrayType};
  const auto* pending = client::find(record, "pending");
  if (!pending || !pending->IsObject())
    return rows;
  for (const auto& [name, state] : pending->GetObject()) {
    const auto operation = client::text_of(name);
    json_value row{rapidjson::kObjectType};
    client::set(row, "operation", operation, allocator);
    client::set(row, "waitsFor", wait_reason(operation, state), allocator);
    for (const char* field : {"since", "until"})
      copy_time(row, state, field, allocator);
    for (const char* field : {"failures", "error", "child"})
      copy_member(row, state, field, allocator);
    if (client::find(state, "child"))
      client::set(row, "childId",
                  client::text_at(record, "uid").append(":").append(operation),
                  allocator);
    rows.PushBack(row, allocator);
  }
  return rows;
}

json_value describe_entry(const json_value& entry,
                          json::AllocatorType& allocator) {
  json_value row{rapidjson::kObjectType};
  copy_time(row, entry, "at", allocator);
  client::set(row, "event", event_of(entry), allocator);
  for (const char* field : {"op", "signal"})
    if (client::find(entry, field))
      client::set(row, "name", client::text_at(entry, field), allocator);
  for (const char* field : {"value", "error", "ms"})
    copy_member(row, entry, field, allocator);
  return row;
}

void append_attempts(json_value& rows, std::string_view operation,
                     const json_value& holder, json::AllocatorType& allocator) {
  for (const auto& attempt : client::list_at(holder, "attempts").GetArray()) {
    auto row = describe_entry(attempt, allocator);
    client::set(row, "name", operation, allocator);
    rows.PushBack(row, allocator);
  }
}

columns run_columns() {
  return {{"WORKFLOW", "workflow"},
          {"RUN", "id"},
          {"STATUS", "status", column::state},
          {"VERSION", "version", column::number},
          {"STARTED", "startedAt", column::time},
          {"ENDED", "endedAt", column::time, true},
          {"WAITING FOR", "waitingFor", column::prose},
          {"LAST ERROR", "error.message", column::prose}};
}

} // namespace queen::ctl
