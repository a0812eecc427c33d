#include "net/ctl/outbox/verdict.hpp"

#include "net/sdk/cpp/json_text.hpp"

namespace queen::ctl::outbox {

static std::set<int64_t> duplicate_timers(client::json_view results) {
  std::set<int64_t> indexes;
  for (auto result : results.elements())
    if (auto index = result["opIndex"].integer();
        index && result["duplicate"].is_true())
      indexes.insert(*index);
  return indexes;
}

verdict verdict_of(const client::response& response) {
  if (response.is_foreign)
    return {response.status == 400 || response.status == 413
              ? verdict::proxy_refusal
              : verdict::failed};
  auto body = client::is_json(response.body) ? client::json_view{response.body}
                                             : client::json_view{};
  if (response.status == 200 && body["success"].is_true())
    for (auto result : body["results"].elements())
      if (auto version = result["version"].integer())
        return {.outcome = verdict::committed,
                .version = *version,
                .duplicate_timers = duplicate_timers(body["results"])};
  auto reason = body[body["reason"].is_null() ? "code" : "reason"].string();
  if (reason == "kv_precondition")
    return {verdict::fenced};
  if (reason == "duplicate")
    return {.outcome = verdict::duplicate,
            .failed_index = body["failedIndex"].integer()};
  if (reason == "queue_full" && !body["queue"].is_null())
    return {.outcome = verdict::queue_full, .queue = body["queue"].string()};
  if (reason == "queue_missing")
    return {verdict::queue_missing};
  if (reason == "scope_denied")
    return {verdict::scope_denied};
  if (response.status == 400 || response.status == 413 ||
      reason == "name_too_long" || reason == "too_large" ||
      reason == "payload_too_large" || reason == "timer_horizon_exceeded" ||
      reason == "timer_conflict")
    return {verdict::invalid};
  return {verdict::failed};
}

} // namespace queen::ctl::outbox
