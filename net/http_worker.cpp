#include "net/http_worker.hpp"

#include "config/loopback.hpp"
#include "net/http/metrics/numbers.hpp"
#include "net/wiring.hpp"

#include <sys/resource.h>

namespace queen::net {

namespace {

// The engine gives back at once what it can; in a group without a leader that
// takes an election.
constexpr auto settled_max = std::chrono::milliseconds(3000);

/// How many the process may have, which is as many as it is allowed to ask for:
/// the usual soft limit is 1,024, for programs from before epoll.
uint64_t open_files() {
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &files);
  ::getrlimit(RLIMIT_NOFILE, &files);
  return files.rlim_cur;
}

bool only_explains(const http_request& asked) {
  query_parameters query{asked.query()};
  return query_reader{query}.boolean("explain").value_or(false);
}

bool about_itself(std::string_view path) {
  return path == "/health" || path == "/metrics";
}

} // namespace

http_worker::http_worker(asio::io_context& io, worker_pool& workers,
                         const node_services& of, read_executor& reads,
                         gateway_settings bounds,
                         std::shared_ptr<client_tls> tls,
                         const std::optional<gate_parts>& gate,
                         http_worker* first, bool alone)
  : engine_(workers), inline_(alone), first_(first),
    origins_(of.settings.cors_origins,
             !gate && config::is_loopback_host(of.settings.bind_address)),
    gateway_(
      std::make_shared<class gateway>(io, of, reads, std::move(bounds),
                                      first ? first->gateway_.get() : nullptr)),
    settled_(io) {
  if (gate)
    gate_.emplace(io, gate->keys, gate->settings);
  for (size_t i = 0; i < routes().size(); ++i)
    router_.add(routes()[i].method, routes()[i].pattern, i);
  auto options = server_options_of(of.settings, open_files());
  options.room = gateway_->room();
  options.tls = std::move(tls);
  server_ = std::make_unique<http_server>(
    io, std::move(options), [this](http_request&& request, responder client) {
      handle(std::move(request), std::move(client));
    });
  server_->set_refusal([this](const error& why, auto method, auto path) {
    auto found = router_.match(method, path);
    return found.index ? gateway_->refuse(routes()[*found.index], why)
                       : render_error(why);
  });
  server_->set_turn_hook([this] { turn_over(); });
  server_->set_ledger([&to = of.numbers](auto route, auto status, auto took) {
    to.answered(route, status,
                std::chrono::duration_cast<std::chrono::microseconds>(took));
  });
  of.numbers.watch(server_->counters());
}

http_worker::~http_worker() {
  gateway_->close();
}

void http_worker::tick(unsigned disk_used_percent) {
  gateway_->tick(std::chrono::steady_clock::now(), disk_used_percent);
}

void http_worker::end(std::function<void()> done) {
  server_->drain([this, done = std::move(done)]() mutable {
    settled_.until([this] { return gateway_->settled(); }, settled_max,
                   std::move(done));
  });
}

// -- a request ----------------------------------------------------------------

void http_worker::handle(http_request&& request, responder client) {
  if (auto why = origins_.problem(request); !why.empty())
    return client.send(plain_error(errc::origin_denied, why));
  if (auto page = origins_.named_for(request); !page.empty()) {
    client.allow(std::string{page});
    if (is_preflight(request))
      return client.send(answer_preflight());
  }
  auto kept = std::make_shared<http_request>(std::move(request));
  auto found = find(kept->method, kept->path());
  client.count_as(static_cast<uint16_t>(found.index.value_or(routes().size())));
  if (!gate_)
    return serve(kept, std::move(found), std::nullopt, std::move(client));
  auto needed = about_itself(kept->path()) ? access_level::everybody
                : found.index              ? routes()[*found.index].level
                                           : access_level::read_write;
  // A pop that only explains takes nothing.
  if (needed == access_level::read_write && kept->method == "GET" &&
      kept->path().starts_with("/api/v1/pop") && only_explains(*kept))
    needed = access_level::read_only;
  auto serve_them = [this, kept, found, client](auto verdict) {
    if (auto why = std::get_if<denial>(&verdict))
      client.send(refuse_access(*why));
    else
      serve(kept, found, std::get<0>(std::move(verdict)), client);
  };
  constexpr int64_t second_us = 1'000'000;
  moment now{gateway_->services().env.wall_us() / second_us,
             std::chrono::steady_clock::now()};
  gate_->judge(*kept, needed, now, serve_them);
}

void http_worker::serve(const std::shared_ptr<http_request>& kept,
                        route_match found, std::optional<identity> who,
                        responder client) {
  if (about_itself(kept->path()))
    return serve_itself(*kept, client);
  if (!found.index) {
    if (found.allow.empty())
      return client.send(
        plain_error(errc::no_such_route, "no route has this path"));
    auto answer =
      plain_error(errc::method_not_allowed, "this path has other methods");
    answer.headers.emplace_back("Allow", found.allow);
    return client.send(std::move(answer));
  }
  http_call call;
  call.body = kept->body;
  call.path = std::move(found.parameters);
  call.query = query_parameters{kept->query()};
  call.header = [kept](std::string_view name) -> std::optional<std::string> {
    if (auto value = kept->header(name))
      return std::string{*value};
    return std::nullopt;
  };
  call.tokens = gate_.has_value();
  call.from_here = kept->from_here && !is_forwarded(*kept);
  if (who)
    call.producer_sub = who->subject;
  call.who = std::move(who);
  gateway_->handle(routes()[*found.index], std::move(call),
                   std::move(kept->room), std::move(client));
}

void http_worker::serve_itself(const http_request& asked,
                               const responder& client) {
  if (asked.method == "GET" || asked.method == "HEAD") {
    auto answer = [of = first_ ? first_->gateway_ : gateway_, client,
                   health = asked.path() == "/health"] {
      client.send(health ? of->health() : of->metrics());
    };
    return first_ ? gateway_->services().post(answer) : answer();
  }
  auto answer = plain_error(errc::method_not_allowed, "only GET is understood");
  answer.headers.emplace_back("Allow", "GET, HEAD");
  client.send(std::move(answer));
}

// Base URLs with a slash at their end, and paths with one: where the name
// that would stand there cannot be empty, they mean nothing.
route_match http_worker::find(std::string_view method,
                              std::string_view path) const {
  auto found = router_.match(method, path);
  if (found.index || !found.allow.empty())
    return found;
  auto bare = path;
  while (bare.starts_with("//"))
    bare.remove_prefix(1);
  if (bare.size() > 1 && bare.ends_with('/'))
    bare.remove_suffix(1);
  return bare == path ? found : router_.match(method, bare);
}

// -- turns of the io loop -----------------------------------------------------

void http_worker::turn_over() {
  const auto begun = std::chrono::steady_clock::now();
  gateway_->gather_up_to(inline_.calls_max(begun));
  if (gateway_->unsent() == 0)
    return;
  switch (inline_.decide(gateway_->unsent(), gateway_->open(), begun)) {
  case inline_policy::next::hand_over:
    return gateway_->flush();
  case inline_policy::next::read_on:
    return server_->take_another_turn();
  case inline_policy::next::run:
    gateway_->flush(&engine_);
    engine_.run(begun + inline_policy::round_max);
    gateway_->send_answers(inline_policy::batch_max);
    return inline_.ran(begun, std::chrono::steady_clock::now());
  }
}

} // namespace queen::net
