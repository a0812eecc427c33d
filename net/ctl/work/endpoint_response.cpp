#include "net/ctl/work/endpoint_response.hpp"

#include "net/sdk/cpp/json_text.hpp"
#include "net/sdk/cpp/src/output_ids.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <ctime>
#include <set>

namespace queen::ctl {

namespace {

/// The member that should get an identity; empty if the operation needs none.
std::string_view missing_id_member(std::string_view list,
                                   client::json_view operation) {
  if (list == "kv" || operation["queue"].is_null())
    return {};
  if (list == "push")
    return operation["transactionId"].string().empty() ? "transactionId" : "";
  const bool fires_once = operation["every"].is_null() &&
                          operation["cron"].is_null() &&
                          operation["op"].string() != "cancel";
  return fires_once && operation["txn"].string().empty() ? "txn" : "";
}

std::string with_identity(std::string_view list, client::json_view operation,
                          const std::string& stable_key, sdk::output_ids& ids) {
  const auto member = missing_id_member(list, operation);
  if (member.empty())
    return std::string{operation.text()};
  const auto partition = operation["partition"];
  auto text =
    fmt::format(R"({{"{}":"{}")", member,
                ids.next(stable_key, operation["queue"].string(),
                         partition.is_null() ? "Default" : partition.string()));
  for (const auto& [name, value] : operation.members())
    if (name != member)
      text += fmt::format(",{}:{}", sdk::json_string(name), value.text());
  return text + "}";
}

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
                                  bool has_state,
                                  const std::string& stable_key) {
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
  sdk::output_ids ids;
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
    for (auto element : value.elements())
      (step.operations.*add)(with_identity(name, element, stable_key, ids));
  }
  return step;
}

} // namespace queen::ctl
