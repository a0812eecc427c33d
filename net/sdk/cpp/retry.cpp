#include "net/sdk/cpp/retry.hpp"

#include "net/sdk/cpp/address.hpp"
#include "net/sdk/cpp/failover.hpp"

#include <algorithm>
#include <array>

namespace queen::client {

namespace {

bool has_prefix(std::string_view text, std::string_view affix) {
  return text.substr(0, affix.size()) == affix;
}

bool has_suffix(std::string_view text, std::string_view affix) {
  return text.size() >= affix.size() &&
         text.substr(text.size() - affix.size()) == affix;
}

/// Routes that store the first response under the key and replay it.
bool supports_idempotency_key(std::string_view path) {
  constexpr std::array exact_paths = {
    "/api/v1/transaction", "/api/v1/push", "/api/v1/ack",
    "/api/v1/ack/batch",   "/api/v1/kv",   "/api/v1/timers",
    "/api/v1/locks"};
  return std::ranges::contains(exact_paths, path) ||
         has_prefix(path, "/api/v1/kv/") || has_prefix(path, "/api/v1/timers/");
}

/// POST routes that only read or are naturally idempotent.
bool is_idempotent_post(std::string_view path) {
  constexpr std::array exact_paths = {
    "/api/v1/kv/watch",      "/api/v1/resources/kv/list", "/api/v1/fetch",
    "/api/v1/fetch/offsets", "/api/v1/configure",         "/api/v1/dlq/replay",
    "/api/v1/admin/format",  "/api/v1/admin/encryption"};
  return std::ranges::contains(exact_paths, path) ||
         has_prefix(path, "/api/v1/system/raft/membership") ||
         (has_prefix(path, "/api/v1/lease/") && has_suffix(path, "/extend"));
}

/// A DELETE of the same path cancels a job that is named "retry".
bool retries_jobs(std::string_view method, std::string_view path) {
  return method == "POST" && has_prefix(path, "/api/v1/jobs/") &&
         has_suffix(path, "/retry");
}

/// A pause, a resumption or the removal of a flow policy only sets a value.
bool sets_group_state(std::string_view method, std::string_view path) {
  if (!has_prefix(path, "/api/v1/consumer-groups/"))
    return false;
  // The depth tells the route from a group or queue that is named "flow".
  return method == "POST"
           ? has_suffix(path, "/pause")
           : has_suffix(path, "/flow") && std::ranges::count(path, '/') == 7;
}

bool is_unfenced_write(std::string_view method, std::string_view path) {
  return method == "DELETE" || has_prefix(path, "/api/v1/consumer-groups/") ||
         has_prefix(path, "/api/v1/jobs/") ||
         (has_prefix(path, "/api/v1/dlq/") && has_suffix(path, "/replay")) ||
         (has_prefix(path, "/api/v1/messages/") && has_suffix(path, "/retry"));
}

} // namespace

bool commits_on_delivery(std::string_view target) {
  const bool alias =
    boolean_parameter(target, "commitOnDelivery").value_or(false);
  return boolean_parameter(target, "autoAck").value_or(alias) &&
         has_prefix(percent_decode(target), "/api/v1/pop");
}

retry_safety retry_safety_of(std::string_view method, std::string_view target) {
  auto path = target.substr(0, target.find('?'));
  if (commits_on_delivery(target))
    return retry_safety::unfenced;
  if (method == "GET" || method == "HEAD" || is_idempotent_post(path) ||
      retries_jobs(method, path) ||
      (path == "/api/v1/transaction" &&
       boolean_parameter(target, "explain").value_or(false)))
    return retry_safety::idempotent;
  if (supports_idempotency_key(path))
    return retry_safety::with_key;
  if (method == "PUT" || sets_group_state(method, path))
    return retry_safety::idempotent;
  return is_unfenced_write(method, path) ? retry_safety::unfenced
                                         : retry_safety::unsafe;
}

bool may_repeat(retry_safety safety, int status, std::string_view code) {
  if (status == 429 || code == "shutting_down")
    return true;
  return safety == retry_safety::unfenced ? !code.empty() && code != "timeout"
                                          : safety != retry_safety::unsafe;
}

std::optional<retry_plan> plan_retry(const attempt& outcome,
                                     retry_safety safety,
                                     const retry_state& state) {
  using end = attempt::end;
  auto round_done = state.attempts % state.servers == 0;
  // Doubles with each round over the servers, from 50 ms to 800 ms.
  auto round = std::min(state.attempts / state.servers, 5U);
  auto backoff =
    round_done ? std::min(milliseconds{25} * (1 << round), milliseconds{1000})
               : milliseconds{0};
  auto retry = [&](bool switch_server,
                   milliseconds wait) -> std::optional<retry_plan> {
    if (wait >= state.remaining)
      return std::nullopt;
    return retry_plan{switch_server && state.servers > 1, wait};
  };
  switch (outcome.how) {
  case end::not_sent:
    if (round_done && !state.has_responded)
      return std::nullopt;
    return retry(true, backoff);
  case end::lost:
    return may_repeat(safety, 0, "") ? retry(true, backoff) : std::nullopt;
  case end::answered:
    break;
  }
  // The request was rejected before it had any effect, so any route may retry.
  const auto reaction =
    failover::react_to(outcome.how, outcome.status, outcome.code);
  if (reaction.limit == failover::budget::capacity) {
    const bool moves = reaction.next == failover::action::move;
    return retry(moves, moves && !round_done
                          ? backoff
                          : outcome.retry_after.value_or(milliseconds{1000}));
  }
  if (outcome.code == "storage_full" && state.attempts < state.servers)
    return retry(true, backoff);
  if (outcome.code == "shutting_down")
    return retry(true, backoff);
  // A proxy also returns these when the broker does not respond.
  auto unknown =
    outcome.status == 502 || outcome.status == 503 || outcome.status == 504;
  if (!unknown || !may_repeat(safety, outcome.status, outcome.code))
    return std::nullopt;
  return retry(true,
               round_done ? outcome.retry_after.value_or(backoff) : backoff);
}

} // namespace queen::client
