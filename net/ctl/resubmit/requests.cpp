#include "net/ctl/resubmit/requests.hpp"

#include "config/json/json_writer.hpp"
#include "net/ctl/removed_options.hpp"
#include "net/sdk/cpp/address.hpp"

#include <algorithm>

namespace queen::ctl::resubmit {

namespace {

void copy_members(json_writer& out, const change& source,
                  std::initializer_list<std::string_view> names) {
  for (const auto name : names)
    if (!source[name].is_null())
      out.raw(name, source[name].text());
}

/// The inbox recognizes a message by its id. The broker accepts only one of
/// version 7 that is not also the transaction id.
void keep_message_id(json_writer& out, const change& source,
                     std::string_view transaction_id) {
  const auto id = source["id"].string();
  if (id != transaction_id && id.size() == 36 && id[14] == '7')
    out.text("messageUuid", id);
}

} // namespace

std::string push_operation(const change& message, std::string_view suffix) {
  const auto id = message["transactionId"].string().append(suffix);
  const auto of_job = message["producerPartition"];
  json_writer out;
  out.begin_object()
    .text("type", "push")
    .raw("partition", (of_job.is_null() ? message["partition"] : of_job).text())
    .text("transactionId", id);
  copy_members(out, message, {"queue", "traceId", "headers"});
  keep_message_id(out, message, id);
  return out.raw("payload", message["data"].text()).end_object().take();
}

std::string schedule_operation(const change& timer,
                               std::optional<int64_t> delay_ms,
                               std::string_view suffix) {
  const auto id = timer["txn"].string().append(suffix);
  // A calendar's first run follows its delay, and runs are a minute apart.
  const int64_t margin_ms = timer["cron"].is_null() ? 0 : 30'000;
  json_writer out;
  out.begin_object().text("op", "schedule").text("txn", id);
  if (delay_ms)
    out.number("delayMs", static_cast<uint64_t>(
                            std::max<int64_t>(*delay_ms - margin_ms, 0)));
  copy_members(out, timer,
               {"queue", "partition", "timerKey", "headers", "every", "cron",
                "timeZone", "until", "catchUp", "dedupId"});
  if (const auto count = timer["count"].integer())
    out.number("count", static_cast<uint64_t>(
                          *count + 1 - timer["run"].integer().value_or(1)));
  keep_message_id(out, timer, id);
  return out.raw("data", timer["data"].text()).end_object().take();
}

std::string redeclare_body(const change& timer) {
  json_writer out;
  out.begin_object().key("operations").begin_array();
  out.begin_object().text("op", "ensure").raw("delayMs", "0");
  copy_members(out, timer,
               {"queue", "partition", "timerKey", "txn", "headers"});
  out.raw("data", timer["data"].text()).end_object();
  return out.end_array().end_object().take();
}

std::string scan_body(const change& message, int64_t offset) {
  json_writer out;
  out.begin_object().key("entries").begin_array();
  copy_members(out.begin_object(), message, {"queue", "partition"});
  out.number("offset", static_cast<uint64_t>(offset)).end_object();
  return out.end_array().end_object().take();
}

std::string fetch_body(const std::vector<const change*>& messages) {
  json_writer out;
  out.begin_object().key("entries").begin_array();
  for (const auto* message : messages) {
    copy_members(out.begin_object(), *message,
                 {"queue", "partition", "offset"});
    out.raw("maxBytes", "1").end_object();
  }
  return out.end_array().end_object().take();
}

std::string configure_body(const change& event) {
  json_writer out;
  out.begin_object().raw("queue", event["queue"].text());
  if (event["options"].is_object()) {
    out.text("mode", "create")
      .raw("options", without_removed_options(event["options"].text()));
    return out.end_object().take();
  }
  out.key("options").begin_object();
  for (const auto& [option, value] : event["after"].members())
    if (affects_storage(option, value))
      out.raw(option, value.text());
  return out.end_object().end_object().take();
}

std::string enable_encryption_body(const change& event) {
  json_writer out;
  out.begin_object().raw("queue", event["queue"].text());
  out.key("options").begin_object().boolean("encryptionEnabled", true);
  return out.end_object().end_object().take();
}

std::string filter_body(const change& group, client::json_view where) {
  json_writer out;
  out.begin_object().raw("queue", group["queue"].text());
  return out.raw("where", where.text()).end_object().take();
}

std::string subscribe_target(const change& group) {
  std::string target = "/api/v1/pop";
  // The partition does not exist, so the pop leases nothing.
  if (!group["queue"].is_null())
    target.append("/queue/")
      .append(client::percent_encode(group["queue"].string()))
      .append("/partition/")
      .append(progress_namespace);
  target += "?batch=1";
  // A pop below format level 11 may have left its start open.
  if (group["subscriptionMode"].is_null() &&
      group["subscriptionFrom"].is_null())
    target += "&subscriptionMode=all";
  for (const auto* name :
       {"namespace", "task", "consumerGroup", "subscriptionMode",
        "subscriptionFrom", "conflation", "where"})
    if (!group[name].is_null() && !group[name].string().empty())
      target.append("&").append(name).append("=").append(
        client::percent_encode(group[name].string()));
  return target;
}

} // namespace queen::ctl::resubmit
