#include "net/daemon/http_worker.hpp"

#include "actors/node/node.hpp"
#include "config/loopback.hpp"
#include "net/daemon/open_files.hpp"
#include "net/daemon/wiring.hpp"
#include "net/metrics/metrics_format.hpp"
#include "net/metrics/node_metrics.hpp"

namespace queen::net {

namespace {

// Limit on waiting for cancelled requests at shutdown. Releasing their leases
// needs a leader, and so may need an election.
constexpr auto idle_timeout = std::chrono::milliseconds(3000);

bool is_explain_request(const http_request& request) {
  query_parameters query{request.query()};
  return query_reader{query}.boolean("explain").value_or(false);
}

bool is_health_path(std::string_view path) {
  return path == "/health" || path == "/metrics";
}

} // namespace

http_worker::http_worker(event_loop& loop, worker_pool& workers,
                         shared_services& shared,
                         std::shared_ptr<client_tls> tls,
                         const std::optional<auth_config>& auth,
                         thread_role position)
  : loop_(loop), inline_executor_(workers),
    inline_policy_(position == thread_role::only), shared_(shared),
    primary_(position != thread_role::secondary),
    origin_policy_(shared.services().settings.cors_origins,
                   !auth && config::is_loopback_host(
                              shared.services().settings.bind_address)),
    gateway_(std::make_shared<class gateway>(loop.io(), shared, primary_)),
    idle_poller_(loop.io()) {
  auto& io = loop.io();
  const auto& services = shared.services();
  shared.add_gateway(*gateway_);
  if (auth)
    authorizer_.emplace(io, auth->keys, auth->settings);
  for (size_t i = 0; i < routes().size(); ++i)
    router_.add(routes()[i].method, routes()[i].pattern, i);
  auto options = server_options_of(services.settings, raise_open_file_limit());
  options.budget = shared.budget();
  options.tls = std::move(tls);
  server_ = std::make_unique<http_server>(
    io, std::move(options), [this](http_request&& request, responder client) {
      handle(std::move(request), std::move(client));
    });
  server_->set_rejection_renderer(
    [this](const error& reason, auto method, auto path) {
      auto match = router_.match(method, path);
      return match.index ? gateway_->reject(routes()[*match.index], reason)
                         : render_error(reason);
    });
  server_->set_iteration_hook([this] { end_iteration(); });
  server_->set_response_observer(
    [&metrics = services.metrics](auto route, auto status, auto duration) {
      metrics.requests().record_response(
        route, status,
        std::chrono::duration_cast<std::chrono::microseconds>(duration));
    });
  services.metrics.add_server(server_->counters());
}

http_worker::~http_worker() {
  gateway_->close();
}

void http_worker::tick(bool disk_full) {
  gateway_->tick(std::chrono::steady_clock::now(), disk_full);
}

void http_worker::stop(std::function<void()> done) {
  server_->drain([this, done = std::move(done)]() mutable {
    idle_poller_.until([this] { return gateway_->idle(); }, idle_timeout,
                       std::move(done));
  });
}

// -- requests -----------------------------------------------------------------

void http_worker::handle(http_request&& request, responder client) {
  if (auto reason = origin_policy_.rejection(request); !reason.empty())
    return client.send(error_response(errc::origin_denied, reason));
  if (auto origin = origin_policy_.allowed_origin(request); !origin.empty()) {
    client.allow(std::string{origin});
    if (is_preflight(request))
      return client.send(preflight_response());
  }
  // Before authorization, so that the access rules of that path apply.
  if (request.method == "GET" && request.path() == "/metrics" &&
      prefers_prometheus(request.header("accept").value_or("")))
    request.target = "/metrics/prometheus";
  auto shared_request = std::make_shared<http_request>(std::move(request));
  auto match = find_route(shared_request->method, shared_request->path());
  client.count_as(static_cast<uint16_t>(match.index.value_or(routes().size())));
  if (!authorizer_)
    return serve(shared_request, std::move(match), std::nullopt,
                 std::move(client));
  const auto level = shared_.services().node.level();
  auto required_level =
    shared_request->path() == "/health"    ? access_level::anonymous
    : shared_request->path() == "/metrics" ? access_level::read_only
    : match.index                          ? routes()[*match.index].level
                                           : access_level::read_write;
  if (has_level_10_access(level) && match.index &&
      routes()[*match.index].pattern.ends_with("/seek"))
    required_level = access_level::read_write;
  // A pop with explain=true takes no lease.
  if (required_level == access_level::read_write &&
      shared_request->method == "GET" &&
      shared_request->path().starts_with("/api/v1/pop") &&
      is_explain_request(*shared_request))
    required_level = access_level::read_only;
  auto on_decision = [this, shared_request, match, client](auto decision) {
    if (auto denied = std::get_if<denial>(&decision))
      client.send(render_denial(*denied));
    else
      serve(shared_request, match, std::get<0>(std::move(decision)), client);
  };
  request_time now{shared_.services().env.wall_us() / domain::second_us,
                   std::chrono::steady_clock::now(), level};
  authorizer_->authorize(*shared_request, required_level, now, on_decision);
}

void http_worker::serve(const std::shared_ptr<http_request>& request,
                        route_match match, std::optional<identity> caller,
                        responder client) {
  if (is_health_path(request->path()))
    return serve_health(*request, client);
  if (!match.index) {
    if (match.allow.empty())
      return client.send(
        error_response(errc::no_such_route, "no route has this path"));
    auto response =
      error_response(errc::method_not_allowed, "this path has other methods");
    response.headers.emplace_back("Allow", match.allow);
    return client.send(std::move(response));
  }
  request_context context;
  context.body = request->body;
  context.path = std::move(match.parameters);
  context.query = query_parameters{request->query()};
  context.header =
    [request](std::string_view name) -> std::optional<std::string> {
    if (auto value = request->header(name))
      return std::string{*value};
    return std::nullopt;
  };
  context.headers = request->headers;
  context.first_bytes = request->first_bytes;
  context.auth_enabled = authorizer_.has_value();
  context.is_loopback = request->from_loopback && !is_forwarded(*request);
  context.client_address = std::move(request->client_address);
  if (caller)
    context.producer_sub = caller->subject;
  context.principal = std::move(caller);
  gateway_->handle(routes()[*match.index], std::move(context),
                   std::move(request->memory), std::move(client));
}

void http_worker::serve_health(const http_request& request,
                               const responder& client) {
  if (request.method == "GET" || request.method == "HEAD") {
    auto respond = [this, client, health = request.path() == "/health"] {
      auto& reporter = shared_.health();
      client.send(health ? reporter.health()
                         : reporter.metrics(shared_.services().metrics));
    };
    return primary_ ? respond() : shared_.services().post(respond);
  }
  auto response = error_response(errc::method_not_allowed,
                                 "this path accepts only GET and HEAD");
  response.headers.emplace_back("Allow", "GET, HEAD");
  client.send(std::move(response));
}

// Tolerates extra leading slashes, which come from base URLs that end in one,
// and a trailing slash. An exact match wins, because a name in a path may be
// empty.
route_match http_worker::find_route(std::string_view method,
                                    std::string_view path) const {
  auto match = router_.match(method, path);
  if (match.index || !match.allow.empty())
    return match;
  auto trimmed = path;
  while (trimmed.starts_with("//"))
    trimmed.remove_prefix(1);
  if (trimmed.size() > 1 && trimmed.ends_with('/'))
    trimmed.remove_suffix(1);
  return trimmed == path ? match : router_.match(method, trimmed);
}

// -- event-loop iterations ----------------------------------------------------

void http_worker::end_iteration() {
  if (!loop_.may_block()) { // an earlier round has stalled
    gateway_->set_batch_limit(0);
    return gateway_->flush();
  }
  const auto start = std::chrono::steady_clock::now();
  gateway_->set_batch_limit(inline_policy_.inline_limit(start));
  if (gateway_->pending() == 0)
    return;
  switch (
    inline_policy_.decide(gateway_->pending(), gateway_->inflight(), start)) {
  case inline_policy::action::use_pool:
    return gateway_->flush();
  case inline_policy::action::read_more:
    return server_->repeat_iteration_hook();
  case inline_policy::action::run_inline:
    gateway_->flush(&inline_executor_);
    return loop_.run_blocking(
      [this, start] { inline_executor_.run(start + inline_policy::round_max); },
      [this, start] {
        gateway_->send_responses(inline_policy::batch_max);
        inline_policy_.record_round(start, std::chrono::steady_clock::now());
      });
  }
}

} // namespace queen::net
