#include "net/sdk/cpp/client.hpp"

#include "net/sdk/cpp/failover.hpp"
#include "net/sdk/cpp/json.hpp"

#include <fmt/format.h>

#include <charconv>
#include <random>
#include <thread>

namespace queen::client {

std::string new_idempotency_key() {
  std::random_device random;
  return fmt::format("{:08x}{:08x}{:08x}{:08x}", random(), random(), random(),
                     random());
}

client::client(options config)
  : options_(std::move(config)), connections_(options_.servers.size()) {}

static attempt to_attempt(const response& reply) {
  attempt out{reply.how, reply.status, {}, {}};
  if (reply.status < 400)
    return out;
  if (auto body = read_json(reply.body))
    out.code = text_at(*body, "code");
  auto header = reply.header("retry-after");
  int seconds = 0;
  if (std::from_chars(header.data(), header.data() + header.size(), seconds)
        .ptr != header.data())
    out.retry_after = std::chrono::seconds{seconds};
  return out;
}

static bool is_in_doubt(const response& reply) {
  return !reply.good() &&
         failover::react_to(reply.how, reply.status, to_attempt(reply).code)
           .in_doubt;
}

response unless_in_doubt(response reply) {
  if (!reply.attempts.in_doubt() || reply.status == 0 || is_in_doubt(reply) ||
      !failover::leaves_outcome_unknown(reply.status, reply.body,
                                        reply.header("queen-final") == "true",
                                        reply.attempts.doubt_age()))
    return reply;
  return unknown_outcome(
    fmt::format("its repeat (HTTP {}) does not rule that out", reply.status));
}

static bool only_reads_or_renews(const request& req) {
  const auto& target = req.target;
  return req.method == "GET" || target.starts_with("/api/v1/fetch") ||
         target.starts_with("/api/v1/kv/watch") ||
         target.starts_with("/api/v1/resources/kv/list") ||
         target.starts_with("/api/v1/lease/");
}

response unless_refused_early(const request& req, response reply) {
  const auto status = reply.status;
  const bool is_early = status == 401 || status == 403 || status == 408 ||
                        status == 429 || status == 507;
  if (!is_early || only_reads_or_renews(req))
    return reply;
  return unless_in_doubt(std::move(reply));
}

response unknown_outcome(std::string_view detail) {
  response unknown;
  unknown.how = attempt::end::lost;
  unknown.may_have_applied = true;
  unknown.why = fmt::format("the outcome is unknown: an attempt may have "
                            "applied or may still apply, and {}",
                            detail);
  return unknown;
}

/// How long a node may be quiet before a probe, and during it.
constexpr milliseconds silence_limit{2000};

static failover::health probe_health(const options& config, size_t index) {
  request probe{"GET", "/health"};
  probe.patience = silence_limit;
  if (!config.token.empty())
    probe.headers["Authorization"] = "Bearer " + config.token;
  const auto started = clock::now();
  const auto reply =
    connection{config.servers[index], config.connect}.send(probe);
  return failover::health_of(reply.status == 0 &&
                               clock::now() - started >= silence_limit,
                             reply.status, reply.body.starts_with('{'));
}

std::optional<size_t> client::alternative_if_silent() const {
  const auto servers = options_.servers.size();
  if (probe_health(options_, server_index_) == failover::health::silent)
    for (size_t i = 1; i < servers; ++i)
      if (const auto other = (server_index_ + i) % servers;
          probe_health(options_, other) == failover::health::healthy)
        return other;
  return std::nullopt;
}

/// A pop without a name could lease a batch after the client has left.
static bool may_leave_silent_node(const request& req, retry_safety safety) {
  return safety == retry_safety::with_key ||
         (req.method == "GET" && !req.target.starts_with("/api/v1/pop"));
}

static std::string describe_failure(const response& reply, const server& from) {
  if (reply.status == 0)
    return reply.why;
  if (auto body = read_json(reply.body);
      body && text_at(*body, "code") == "queue_full")
    return text_at(*body, "error");
  return fmt::format("{} returned HTTP {}", from.text(), reply.status);
}

bool client::sleep_unless_stopped(milliseconds delay) const {
  auto until = clock::now() + delay;
  auto stopped = [&] {
    return options_.connect.stop && *options_.connect.stop;
  };
  for (auto now = clock::now(); now < until && !stopped(); now = clock::now())
    std::this_thread::sleep_for(
      std::min<clock::duration>(until - now, milliseconds{50}));
  return !stopped();
}

response client::send(connection& link, request& req) {
  auto send_once = [&] {
    return options_.level ? options_.level->send(link, req) : link.send(req);
  };
  auto reply = send_once();
  if (reply.status != 401 || !options_.reload_token)
    return reply;
  auto fresh = options_.reload_token();
  if (!fresh || *fresh == options_.token)
    return reply;
  options_.token = std::move(*fresh);
  req.headers["Authorization"] = "Bearer " + options_.token;
  return send_once();
}

/// Under one key, the attempts of such a request replay nothing twice.
static bool is_bulk_replay(std::string_view method, std::string_view path) {
  return method == "POST" &&
         (path == "/api/v1/dlq/replay" ||
          (path.starts_with("/api/v1/jobs/") && path.ends_with("/retry")));
}

/// An id names one failure, so a repeat replays nothing more. It gets `gone`.
static bool is_replay_by_id(const request& req) {
  return req.target.starts_with("/api/v1/dlq/") &&
         req.target.ends_with("/replay");
}

response client::call(request req) {
  if (is_bulk_replay(req.method, req.target))
    req.headers.emplace("Idempotency-Key", new_idempotency_key());
  if (!options_.token.empty())
    req.headers.emplace("Authorization", "Bearer " + options_.token);
  if (!options_.worker.empty())
    req.headers.emplace("Queen-Worker", options_.worker);
  auto safety = is_replay_by_id(req) ? retry_safety::idempotent
                                     : retry_safety_of(req.method, req.target);
  auto reply = retry(req, safety);
  if (safety == retry_safety::with_key)
    return unless_in_doubt(std::move(reply));
  if (!may_repeat(safety, 0, "") && reply.how == attempt::end::lost)
    reply.why += "; the outcome is unknown";
  return unless_refused_early(req, std::move(reply));
}

response client::retry(request& req, retry_safety safety) {
  // Another process may use the caller's own key, and start at 1 again.
  std::string call_id;
  if (safety == retry_safety::with_key &&
      !req.headers.emplace("Idempotency-Key", new_idempotency_key()).second)
    call_id = ";call=" + new_idempotency_key();
  if (safety != retry_safety::with_key && req.method != "GET")
    call_id = ";call=" + new_idempotency_key();
  req.attempts.expires = safety == retry_safety::with_key;
  const bool fails_over = req.retried && options_.servers.size() > 1;
  const bool is_watched = fails_over && may_leave_silent_node(req, safety);
  if (fails_over && !is_watched && !has_responded_)
    server_index_ = alternative_if_silent().value_or(server_index_);
  auto began = clock::now();
  auto patience = std::max(options_.patience, req.patience);
  auto deadline = began + patience;
  for (unsigned attempts = 1;; ++attempts) {
    if (!req.attempts.begin())
      return unknown_outcome("it is too old to be repeated");
    auto& connection = connections_[server_index_];
    if (!connection)
      connection = std::make_unique<queen::client::connection>(
        current(), options_.connect);
    if (safety == retry_safety::with_key || !call_id.empty())
      req.headers["Queen-Attempt"] =
        std::to_string(req.attempts.number) + call_id;
    const auto sent_at = clock::now();
    if (is_watched)
      req.is_superseded = [this, checked_at = sent_at,
                           is_silent = false]() mutable {
        if (!is_silent && clock::now() - checked_at >= silence_limit) {
          is_silent = alternative_if_silent().has_value();
          checked_at = clock::now();
        }
        return is_silent;
      };
    auto reply = send(*connection, req);
    if (is_in_doubt(reply))
      req.attempts.abandon(sent_at);
    reply.attempts = req.attempts;
    has_responded_ = has_responded_ || reply.status != 0 || reply.may_recover;
    auto outcome = to_attempt(reply);
    auto now = clock::now();
    auto remaining = std::chrono::duration_cast<milliseconds>(deadline - now);
    if (outcome.code == "queue_full" && req.full_queue_patience) {
      remaining = *req.full_queue_patience -
                  std::chrono::duration_cast<milliseconds>(now - began);
      // Nothing has been written so far, so a later outage starts afresh.
      deadline = now + patience;
    }
    auto servers = static_cast<unsigned>(options_.servers.size());
    auto next = req.retried
                  ? plan_retry(outcome, safety,
                               {attempts, servers, has_responded_, remaining})
                  : std::nullopt;
    if (!next || (options_.connect.stop && *options_.connect.stop))
      return reply;
    if (options_.on_wait)
      options_.on_wait(describe_failure(reply, current()));
    if (next->other_server)
      server_index_ = (server_index_ + 1) % options_.servers.size();
    if (!sleep_unless_stopped(next->wait))
      return reply;
  }
}

} // namespace queen::client
