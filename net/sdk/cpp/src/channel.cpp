#include "net/sdk/cpp/src/channel.hpp"

#include "net/sdk/cpp/client.hpp"

#include <algorithm>
#include <array>
#include <random>
#include <thread>
#include <utility>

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

/// Whether the broker can recognize the other attempts of the request.
static bool has_identity(const http::request& request) {
  return request.target == "/api/v1/steps" ||
         request.headers.contains("Idempotency-Key") ||
         request.headers.contains(pop_name_header);
}

/// Any other request could take effect twice, so it waits at a silent node
/// until its timeout.
static bool is_repeatable(const http::request& request) {
  if (request.method == "GET")
    return !http::commits_on_delivery(request.target);
  constexpr std::array prefixes = {
    "/api/v1/steps", "/api/v1/lease/",   "/api/v1/configure",
    "/api/v1/fetch", "/api/v1/kv/watch", "/api/v1/resources/kv/list"};
  return request.headers.contains("Idempotency-Key") ||
         std::any_of(prefixes.begin(), prefixes.end(), [&](const char* prefix) {
           return request.target.starts_with(prefix);
         });
}

/// Its wait is unknown, and a repeat cannot recover a batch that it has leased.
static bool is_unnamed_pop(const http::request& request) {
  return request.target.starts_with("/api/v1/pop") &&
         !request.target.ends_with("explain=true") && !has_identity(request);
}

channel::channel(const client_options& options, node_selector& nodes,
                 token_source& tokens, queue_definitions& definitions,
                 http::level_gate& level)
  : options_(options), nodes_(nodes), tokens_(tokens),
    definitions_(definitions), level_(level) {
  for (size_t node = 0; node < nodes.size(); ++node)
    connections_.push_back(nodes.connect(node));
}

http::response channel::send_once(http::request request,
                                  std::optional<size_t> chosen_node) {
  if (has_identity(request))
    request.headers["Queen-Attempt"] = std::to_string(request.attempts.number);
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
  const auto thread =
    role_ == channel_role::call ? token_thread::caller : token_thread::helper;
  http::response response;
  std::string token;
  for (int attempt = 0; attempt < 2; ++attempt) {
    std::string fresh;
    try {
      // A request with a grace period is still worth sending after a stop.
      auto grace_end = steady::now() + request.grace;
      fresh = tokens_.get(thread, attempt > 0, deadline, [&] {
        return stopped() && steady::now() >= grace_end;
      });
    } catch (const std::exception& failure) {
      // An identity provider can be down like any server.
      response = {};
      response.why = std::string{"cannot get a token: "} + failure.what();
      return response;
    }
    if (thread == token_thread::caller) // the call had no time limit
      deadline = steady::now() + request.patience;
    if (attempt > 0 && fresh == token)
      break;
    token = fresh;
    if (options_.token)
      caller = token;
    latest_node_ = node = chosen_node ? *chosen_node : nodes_.choose(caller);
    if (!token.empty())
      request.headers["Authorization"] = "Bearer " + token;
    request.patience =
      std::chrono::ceil<milliseconds>(deadline - steady::now());
    sent_at = steady::now();
    response = level_.send(connections_[node], request);
    if (response.status != 401)
      break;
  }
  if (was_silent && response.was_interrupted && !stopped()) {
    response.was_interrupted = false;
    response.timed_out = true;
    response.why += ", because the node has stopped responding";
  }
  response.is_foreign = is_foreign(request, response);
  response.awaits_level = role_ == channel_role::worker &&
                          is_rejection(response, 409) &&
                          error_of(response).code() == "cluster_version";
  if (!response.was_interrupted)
    nodes_.report(node, !reaction_to(response).avoids_node);
  nodes_.observe(node, caller, request, response);
  return response;
}

http::response channel::send(http::request request,
                             const retry_condition& should_retry) {
  if (http::retry_safety_of(request.method, request.target) ==
      http::retry_safety::with_key)
    request.headers.emplace("Idempotency-Key", http::new_idempotency_key());
  if (request.queues.empty())
    return fail_over(request, should_retry);
  const queue_definitions::sender send_setup = [&](http::request setup) {
    setup.stop = request.stop;
    setup.grace = request.grace;
    return fail_over(setup, should_retry);
  };
  auto failure = definitions_.require(request, send_setup);
  constexpr unsigned creations_max = 3;
  for (unsigned creations = 0; !failure; ++creations) {
    auto response = fail_over(request, should_retry);
    if (!is_rejection(response, 409) ||
        json_view{response.body}["code"].string() != "queue_missing")
      return response;
    // The steps before the one that needs the queue may have committed.
    if (request.target == "/api/v1/steps")
      request.attempts.abandon(steady::now());
    failure = creations < creations_max
                ? definitions_.restore(request.queues, send_setup)
                : response;
    if (failure && !is_transient(*failure))
      failure = std::move(response);
  }
  failure->attempts = request.attempts;
  failure->may_have_applied = request.attempts.in_doubt();
  return std::move(*failure);
}

milliseconds channel::patience_of(const http::request& request,
                                  unsigned stalls) const {
  if (has_one_address() && is_repeatable(request) && !is_unnamed_pop(request))
    if (auto limit = http::failover::stall_limit(request.target,
                                                 request.body.size(), stalls))
      return std::min(request.patience, *limit + request.wait);
  return request.patience;
}

http::response channel::fail_over(http::request& request,
                                  const retry_condition& should_retry) {
  using http::failover::action;
  auto stopped = [&] { return request.stop && *request.stop; };
  milliseconds backoff{50};
  std::optional<size_t> next_node;
  // One entry per attempt, because an attempt without a token reaches no node.
  std::vector<size_t> failed_in_round;
  unsigned stalls = 0;
  const auto call_id = request.method == "GET" || has_identity(request)
                         ? std::string{}
                         : ";call=" + http::new_idempotency_key();
  for (;;) {
    if (!request.attempts.begin())
      return http::unknown_outcome("it is too old to be repeated");
    const auto patience = patience_of(request, stalls);
    const auto sent_at = steady::now();
    auto attempt = request;
    attempt.patience = patience;
    if (!call_id.empty())
      attempt.headers["Queen-Attempt"] =
        std::to_string(request.attempts.number) + call_id;
    auto response =
      send_once(std::move(attempt), std::exchange(next_node, std::nullopt));
    const auto reaction = reaction_to(response);
    if (reaction.in_doubt)
      request.attempts.abandon(sent_at);
    response.attempts = request.attempts;
    response.may_have_applied = request.attempts.in_doubt();
    if (reaction.next == action::report || stopped())
      return response;
    if (request.follows_leader && response.was_interrupted)
      continue; // it has moved to the leader, which is no outage
    if (response.timed_out && patience < request.patience) {
      ++stalls; // the timeout has closed the connection
      continue;
    }
    if (!should_retry(response))
      return response;
    if (reaction.next == action::move) {
      failed_in_round.push_back(latest_node_);
      if (failed_in_round.size() < connections_.size()) {
        next_node = nodes_.after(latest_node_, failed_in_round);
        continue;
      }
      failed_in_round.clear();
      if (!reaction.avoids_node)
        next_node = nodes_.after(latest_node_, failed_in_round);
    }
    auto retry_after_text = response.header("retry-after");
    auto retry_after_s = std::clamp<int64_t>(
      json_view{retry_after_text}.integer().value_or(0), 0, 60);
    sleep_unless(std::chrono::seconds{retry_after_s} + with_jitter(backoff),
                 stopped);
    backoff = std::min(2 * backoff, milliseconds{1000});
  }
}

} // namespace queen::sdk
