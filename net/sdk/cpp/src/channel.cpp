#include "net/sdk/cpp/src/channel.hpp"

#include "net/sdk/cpp/client.hpp"

#include <algorithm>
#include <array>
#include <random>
#include <thread>

namespace queen::sdk {

milliseconds with_jitter(milliseconds length, double share) {
  thread_local std::minstd_rand random{std::random_device{}()};
  auto most =
    std::chrono::floor<milliseconds>(length * std::clamp(share, 0.0, 1.0));
  return length - milliseconds{std::uniform_int_distribution<int64_t>{
                    0, most.count()}(random)};
}

bool sleep_unless(milliseconds length,
                  const std::function<bool()>& ends_early) {
  auto until = steady::now() + length;
  while (!ends_early()) {
    if (steady::now() >= until)
      return true;
    std::this_thread::sleep_until(
      std::min(until, steady::now() + milliseconds{50}));
  }
  return false;
}

/// The node works, but has no capacity for the request.
static bool is_throttled(const http::response& response) {
  return response.status == 429 || response.status == 507;
}

/// Any other request could take effect twice, so it waits at a silent node
/// until its timeout.
static bool is_repeatable(const http::request& request) {
  if (request.method == "GET")
    return request.target.find("autoAck=true") == std::string::npos;
  constexpr std::array prefixes = {
    "/api/v1/steps", "/api/v1/lease/",   "/api/v1/configure",
    "/api/v1/fetch", "/api/v1/kv/watch", "/api/v1/resources/kv/list"};
  return request.headers.contains("Idempotency-Key") ||
         std::any_of(prefixes.begin(), prefixes.end(), [&](const char* prefix) {
           return request.target.starts_with(prefix);
         });
}

channel::channel(const client_options& options, node_selector& nodes,
                 token_source& tokens)
  : options_(options), nodes_(nodes), tokens_(tokens) {
  for (size_t node = 0; node < nodes.size(); ++node)
    connections_.push_back(nodes.connect(node));
}

void channel::log_ignored_fields(const http::request& request,
                                 const http::response& response) const {
  const auto ignored = response.header("queen-ignored");
  for (std::string_view rest = ignored; !rest.empty();) {
    const auto name = rest.substr(0, rest.find(", "));
    // `onceField` is only a hint.
    if (name != request.optional_field && !name.ends_with("onceField"))
      return options_.logger("the broker ignored " + ignored);
    rest.remove_prefix(std::min(rest.size(), name.size() + 2));
  }
}

http::response channel::send_once(http::request request) {
  request.headers.insert(options_.headers.begin(), options_.headers.end());
  auto deadline = steady::now() + request.patience;
  auto stopped = [&] { return request.stop && *request.stop; };
  size_t node = 0;
  std::string caller;
  steady::time_point sent_at;
  bool was_silent = false;
  if (connections_.size() > 1 && is_repeatable(request))
    request.is_superseded = [&] {
      if (stopped())
        return false;
      was_silent = was_silent || nodes_.is_silent(node, sent_at);
      return was_silent ||
             (request.follows_leader && nodes_.should_move(node, caller));
    };
  http::response response;
  std::string token;
  for (int attempt = 0; attempt < 2; ++attempt) {
    std::string fresh;
    try {
      // A request with a grace period is still worth sending after a stop.
      auto grace_end = steady::now() + request.grace;
      fresh = tokens_.get(token_thread_, attempt > 0, deadline, [&] {
        return stopped() && steady::now() >= grace_end;
      });
    } catch (const std::exception& failure) {
      // An identity provider can be down like any server.
      response = {};
      response.why = std::string{"cannot get a token: "} + failure.what();
      return response;
    }
    if (token_thread_ == token_thread::caller) // the call had no time limit
      deadline = steady::now() + request.patience;
    if (attempt > 0 && fresh == token)
      break;
    token = fresh;
    if (options_.token)
      caller = token;
    node = nodes_.choose(caller);
    if (!token.empty())
      request.headers["Authorization"] = "Bearer " + token;
    request.patience =
      std::chrono::ceil<milliseconds>(deadline - steady::now());
    sent_at = steady::now();
    response = connections_[node].send(request);
    if (response.status != 401)
      break;
  }
  if (was_silent && response.was_interrupted && !stopped()) {
    response.was_interrupted = false;
    response.timed_out = true;
    response.why += ", because the node has stopped responding";
  }
  response.is_foreign = is_foreign(request, response);
  if (!response.was_interrupted)
    nodes_.report(node, !is_transient(response) || is_throttled(response));
  nodes_.observe(node, caller, request, response);
  log_ignored_fields(request, response);
  return response;
}

http::response channel::send(http::request request,
                             const retry_condition& should_retry,
                             bool with_key) {
  if (with_key && http::retry_safety_of(request.method, request.target) ==
                    http::retry_safety::with_key)
    request.headers.emplace("Idempotency-Key", http::new_idempotency_key());
  auto stopped = [&] { return request.stop && *request.stop; };
  milliseconds backoff{50};
  bool may_have_applied = false;
  for (size_t attempts = 1;; ++attempts) {
    auto response = send_once(request);
    may_have_applied = may_have_applied || has_unknown_outcome(response);
    response.may_have_applied = may_have_applied;
    if (request.follows_leader && response.was_interrupted && !stopped())
      continue; // it has moved to the leader, which is no outage
    if (!is_transient(response) || stopped() || !should_retry(response))
      return response;
    if (attempts % connections_.size() != 0 && !is_throttled(response))
      continue; // the next server has not been tried in this round
    auto retry_after_text = response.header("retry-after");
    auto retry_after_s = std::clamp<int64_t>(
      json_view{retry_after_text}.integer().value_or(0), 0, 60);
    sleep_unless(std::chrono::seconds{retry_after_s} + with_jitter(backoff),
                 stopped);
    backoff = std::min(2 * backoff, milliseconds{1000});
  }
}

} // namespace queen::sdk
