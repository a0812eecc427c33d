#include "net/ctl/work/endpoint_response.hpp"

#include "net/sdk/cpp/base64.hpp"
#include "net/sdk/cpp/json_text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <ctime>
#include <deque>
#include <set>

namespace queen::ctl {

namespace {

bool emits_one_message(std::string_view list, client::json_view operation) {
  if (list == "kv" || operation["queue"].is_null())
    return false;
  return list == "push" ||
         (operation["every"].is_null() && operation["cron"].is_null() &&
          operation["op"].string() != "cancel");
}

/// The payload as a consumer will receive it.
std::string delivered_payload(client::json_view operation, bool is_timer) {
  const auto payload = operation["payload"];
  if (is_timer && payload.text().starts_with('"'))
    if (auto decoded = client::decode_base64(payload.string());
        decoded && client::is_json(*decoded))
      return *decoded;
  if (payload.is_null() && !operation["data"].is_absent())
    return std::string{operation["data"].text()};
  return payload.is_absent() ? "{}" : std::string{payload.text()};
}

/// `text` must stay in place until `ids` has finished.
void add_identity(std::string& text, bool is_timer, sdk::output_ids& ids) {
  const client::json_view operation{text};
  const auto* member = is_timer ? "txn" : "transactionId";
  const auto partition = operation["partition"];
  const auto name = operation[member].string();
  sdk::header_map headers;
  for (const auto& [header, value] : operation["headers"].members())
    headers[header] = value.string();
  const auto id = ids.add(
    {operation["queue"].string(),
     partition.is_null() ? "Default" : partition.string(),
     delivered_payload(operation, is_timer), std::move(headers), is_timer, name,
     [&text](const std::string&, const std::string& value) {
       text = sdk::with_lineage(text, value);
     }});
  if (name.empty())
    text = sdk::with_member(text, member, sdk::json_string(id));
}

struct listed_operation {
  sdk::transaction& (sdk::transaction::*add)(std::string_view);
  std::string text;
};

} // namespace

attempt_result classify_attempt(const client::response& response) {
  if (response.was_interrupted)
    return attempt_result::aborted;
  if (response.how == client::attempt::end::not_sent)
    return attempt_result::unreachable;
  if (response.good())
    return attempt_result::served;
  if (response.status == 429 || response.status == 503)
    return attempt_result::throttled;
  bool is_broken = response.status == 0 && !response.timed_out;
  return is_broken || response.status == 502 || response.status == 504
           ? attempt_result::interrupted
           : attempt_result::rejected;
}

std::optional<std::chrono::seconds>
requested_pause(const client::response& response, int64_t now_s) {
  constexpr int64_t max_s = 3600;
  auto header = response.header("retry-after");
  if (response.status < 400 || header.empty())
    return std::nullopt;
  std::optional<int64_t> delay_s;
  if (header.find_first_not_of("0123456789") == header.npos)
    delay_s = client::json_view{header}.integer().value_or(max_s);
  // The three forms of RFC 9110, section 5.6.7.
  for (auto form :
       {"%a, %d %b %Y %T GMT", "%a, %d-%b-%y %T GMT", "%a %b %d %T %Y"}) {
    std::tm date{};
    if (auto end = ::strptime(header.c_str(), form, &date); end && *end == '\0')
      delay_s = ::timegm(&date) - now_s;
  }
  if (!delay_s)
    return std::nullopt;
  return std::chrono::seconds{std::clamp<int64_t>(*delay_s, 1, max_s)};
}

void throw_unless_success(const client::response& response,
                          const endpoint_health::verdict& verdict,
                          std::optional<std::chrono::seconds> pause) {
  constexpr size_t quoted_bytes_max = 1024;
  constexpr std::chrono::seconds throttle_default{5};
  if (response.good())
    return;
  auto reason = response.status == 0
                  ? response.why
                  : fmt::format("HTTP {}: {}", response.status,
                                response.body.substr(0, quoted_bytes_max));
  if (response.status == 422)
    throw sdk::non_retryable{reason};
  auto result = classify_attempt(response);
  if (result == attempt_result::rejected || verdict.spends_retry)
    throw std::runtime_error(reason);
  if (result == attempt_result::throttled)
    throw sdk::retry_after{pause.value_or(throttle_default), reason};
  throw sdk::retry_after{pause ? *pause : verdict.delay, reason};
}

endpoint_step parse_endpoint_step(const client::response& response,
                                  bool has_state, sdk::output_ids ids) {
  auto invalid = [&](const std::string& problem) {
    return std::runtime_error(
      fmt::format("HTTP {}: the body {}", response.status, problem));
  };
  if (response.too_large)
    throw invalid("is larger than 16 MiB");
  endpoint_step step;
  client::json_view body{response.body};
  if (body.is_absent())
    return step;
  if (!client::is_json(response.body))
    throw invalid("is not valid JSON");
  if (!body.is_object())
    throw invalid("is not a JSON object");
  std::set<std::string> seen;
  std::deque<listed_operation> operations;
  // Identities must not depend on the order in which an encoder writes members.
  auto members = body.members();
  std::sort(members.begin(), members.end(),
            [](auto& a, auto& b) { return a.first < b.first; });
  for (auto& [name, value] : members) {
    if (!seen.insert(name).second)
      throw invalid(fmt::format("has the field \"{}\" twice", name));
    if (name == "state") {
      if (!has_state)
        throw invalid("has \"state\", which needs --state");
      step.changes_state = true;
      if (!value.is_null())
        step.state = value.text();
      continue;
    }
    auto add = name == "push"     ? &sdk::transaction::push_json
               : name == "kv"     ? &sdk::transaction::kv_json
               : name == "timers" ? &sdk::transaction::timer_json
                                  : nullptr;
    if (!add)
      throw invalid(fmt::format(
        "has the unknown field \"{}\"; known are state, push, kv and timers",
        name.substr(0, 100)));
    if (!value.is_array() && !value.is_null())
      throw invalid(fmt::format("has a \"{}\" that is not an array", name));
    for (auto element : value.elements()) {
      operations.push_back({add, std::string{element.text()}});
      if (emits_one_message(name, element))
        add_identity(operations.back().text, name == "timers", ids);
    }
  }
  ids.finish();
  for (const auto& operation : operations)
    (step.operations.*operation.add)(operation.text);
  return step;
}

} // namespace queen::ctl
