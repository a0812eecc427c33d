#include "net/sdk/cpp/level_gate.hpp"

#include "net/sdk/cpp/json_text.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace queen::client {

namespace {

constexpr std::string_view health_path = "/health";
/// A frozen node must not use up the time of a request that could fail over.
constexpr milliseconds level_check_limit{4000};

json_view fields_of(const response& reply) {
  return is_json(reply.body) ? json_view{reply.body} : json_view{};
}

milliseconds time_until(clock::time_point deadline) {
  return std::max(std::chrono::ceil<milliseconds>(deadline - clock::now()),
                  milliseconds{0});
}

/// Has the credentials and the cancellation of `req`, but not its identity.
request level_request(const request& req, clock::time_point deadline) {
  request health{"GET", std::string{health_path}, {}, req.headers};
  std::erase_if(health.headers, [](const auto& header) {
    return header.first.starts_with("Queen-") ||
           header.first == "Idempotency-Key";
  });
  health.patience = std::min(time_until(deadline), level_check_limit);
  health.grace = req.grace;
  health.stop = req.stop;
  health.is_superseded = req.is_superseded;
  return health;
}

bool denies_access(const response& reply) {
  return (reply.status == 401 || reply.status == 403) &&
         !fields_of(reply)["code"].is_null();
}

response level_too_low(int64_t level) {
  response refusal;
  refusal.how = attempt::end::answered;
  refusal.status = 409;
  refusal.body = fmt::format(
    R"({{"code":"cluster_version","error":"the cluster is at format level )"
    R"({0}, but this SDK needs level {1}: upgrade every node to 0.12.0, then )"
    R"(run `queenctl cluster format {1}`"}})",
    level, required_level);
  return refusal;
}

response node_unavailable(const response& health, const server& node) {
  response refusal;
  refusal.timed_out = health.timed_out;
  refusal.was_interrupted = health.was_interrupted;
  refusal.may_recover = health.how == attempt::end::lost ||
                        health.status == 429 || health.status >= 500;
  refusal.why = health.why;
  if (health.status == 0)
    return refusal;
  refusal.why = fmt::format("{} is not ready: {} returned HTTP {}", node.text(),
                            health_path, health.status);
  if (const auto reason = fields_of(health)["reason"].string(); !reason.empty())
    refusal.why += fmt::format(" ({})", reason);
  else if (!level_of(health))
    refusal.why += " without a format level";
  return refusal;
}

std::optional<response> refusal_after(response health, const server& node) {
  const auto level = level_of(health);
  if (level >= required_level)
    return std::nullopt;
  if (level && health.status == 200)
    return level_too_low(*level);
  if (denies_access(health))
    return health;
  return node_unavailable(health, node);
}

} // namespace

std::optional<int64_t> level_of(const response& health) {
  return fields_of(health)["raft"]["clusterVersion"].integer();
}

response level_gate::send(connection& link, request& req) {
  if (req.target == health_path)
    return link.send(req);
  req.headers["Queen-Level"] = std::to_string(required_level);
  if (is_confirmed_)
    return link.send(req);
  const auto deadline = clock::now() + req.patience;
  if (auto refusal = confirm(link, req))
    return std::move(*refusal);
  auto first = req;
  first.patience = time_until(deadline);
  return link.send(first);
}

std::optional<response> level_gate::confirm(connection& link,
                                            const request& req) {
  const auto deadline = clock::now() + req.patience;
  const auto node = link.to().text();
  const auto own = std::make_shared<check>();
  std::unique_lock lock{mutex_};
  // A caller that cannot wait goes on to a check of its own, which ends as its
  // request would.
  auto may_wait = [&] {
    return clock::now() < deadline && !link.is_stopped(req);
  };
  while (!is_confirmed_ && may_wait()) {
    const auto running = running_.try_emplace(node, own).first->second;
    if (running == own)
      break;
    while (!running->has_ended && !is_confirmed_ && may_wait())
      check_ended_.wait_for(lock, milliseconds{50});
    if (running->refusal && !is_confirmed_)
      return running->refusal;
  }
  if (is_confirmed_)
    return std::nullopt;
  lock.unlock();
  auto refusal =
    refusal_after(link.send(level_request(req, deadline)), link.to());
  lock.lock();
  if (!refusal)
    is_confirmed_ = true;
  else if (!refusal->was_interrupted && !denies_access(*refusal))
    own->refusal = refusal;
  own->has_ended = true;
  std::erase_if(running_,
                [&](const auto& entry) { return entry.second == own; });
  check_ended_.notify_all();
  return refusal;
}

} // namespace queen::client
