#include "net/gateway/gateway.hpp"

#include "actors/consumer_group/lease_release.hpp"
#include "actors/domain/operations.hpp"
#include "actors/domain/payloads.hpp"
#include "actors/protocol/repeat_rule.hpp"
#include "actors/protocol/tenant_guard.hpp"
#include "config/ensure.hpp"
#include "config/fork_guard.hpp"
#include "net/api/caller.hpp"
#include "net/api/idempotency.hpp"
#include "net/api/required_queues.hpp"
#include "net/gateway/fork_policy.hpp"
#include "net/gateway/level_check.hpp"
#include "net/gateway/reply_collector.hpp"
#include "net/gateway/reply_scope.hpp"
#include "net/http/encodings.hpp"
#include "net/metrics/node_metrics.hpp"

#include <boost/asio/dispatch.hpp>
#include <boost/asio/post.hpp>
#include <caf/send.hpp>
#include <spdlog/spdlog.h>

#include <algorithm>

namespace queen::net {

using namespace std::chrono_literals;

namespace {

// One event-loop iteration may read a hundred requests. The actors start on the
// first ones while this thread reads the rest.
constexpr size_t submit_batch_size = 8;
// Responses are sent in small batches, so the first ones leave while the rest
// are built. With larger batches, the actors would idle meanwhile.
constexpr size_t response_batch_size = 4;
// A node-wide query waits this long for silent peers before it reads anything.
constexpr auto peer_grace = 5s;

const domain::uuid& tenant_of(const domain::command& command) {
  return std::visit(
    [](auto& alternative) -> const domain::uuid& { return alternative.tenant; },
    command);
}

bool takes_a_lease(const domain::reply& reply) {
  auto pop = domain::pop_reply_of(reply);
  return pop && !pop->lease_id.nil();
}

bool waits_to_auto_ack(const domain::command& command) {
  auto pop = std::get_if<domain::pop>(&command);
  return pop && pop->auto_ack && pop->wait && !pop->explain;
}

size_t pushed_items(const domain::command& command) {
  if (auto transaction = std::get_if<domain::transaction>(&command))
    return transaction->pushes.size();
  size_t items = 0;
  if (auto steps = std::get_if<domain::commit_steps>(&command))
    for (const auto& step : steps->steps)
      items += step.body.pushes.size();
  return items;
}

void add_ignored(http_response& response, std::string names) {
  if (!names.empty())
    response.headers.emplace_back("Queen-Ignored", std::move(names));
}

// From these, a client learns which of its URLs is the leader's.
void add_node_ids(http_response& response, raft::node_id self,
                  const actors::group_status& group) {
  if (!group.has_peers)
    return;
  response.headers.emplace_back("Queen-Node", std::to_string(self));
  if (const auto leader = group.leader.load(); leader != 0)
    response.headers.emplace_back("Queen-Leader", std::to_string(leader));
}

bool has_scope(const request_context& context) {
  return context.principal && context.principal->scope.is_limited();
}

response_options response_options_of(const request_context& context) {
  return {ignored_names(context),
          accepts_gzip(context.header("accept-encoding").value_or(""))};
}

} // namespace

gateway::gateway(asio::io_context& io, shared_services& shared, bool primary)
  : io_(io), shared_(shared), primary_(primary), services_(shared.services()),
    settings_(shared.settings()), node_(services_.node), env_(services_.env),
    ids_(env_),
    decoder_(settings_.bounds, shared.budget(), ids_,
             std::bind_front(&ordered_queues::contains, &ordered_queues_)),
    admission_(settings_.admission, *this, shared.budget(), shared.workloads()),
    batches_(node_.groups()), port_(std::make_shared<io_port>(io)),
    queries_(port_, shared.reads(), shared.budget()),
    ordered_queues_(shared.reads(), port_,
                    [this](const domain::uuid& tenant) {
                      return node_.rows(shared_.placement().group_of(tenant));
                    }),
    scope_guard_(node_, shared.reads(), port_,
                 [this](command_ptr command, auto on_reply) {
                   submit(std::move(command), {}, std::move(on_reply));
                 }),
    reply_budget_(shared.budget()), responses_([this] {
      asio::post(io_, [self = shared_from_this()] {
        self->send_responses(response_batch_size);
      });
    }) {
  for (uint32_t group = 0; group < node_.groups(); ++group) {
    stampers_.emplace_back(env_, node_.status(group));
    currency_.emplace_back(node_.status(group));
  }
}

void gateway::publish_load() {
  load_.parked.store(admission_.waiting(), std::memory_order_relaxed);
  load_.held.store(admission_.held(), std::memory_order_relaxed);
  load_.rejected.store(rejected_, std::memory_order_relaxed);
}

request_load gateway::load() const {
  return {load_.parked.load(std::memory_order_relaxed),
          load_.held.load(std::memory_order_relaxed),
          load_.rejected.load(std::memory_order_relaxed)};
}

http_response gateway::reject(const route& target, const error& reason) {
  ids_.begin_request();
  return target.reject(reason, ids_);
}

// -- requests -----------------------------------------------------------------

void gateway::handle(const route& target, request_context context,
                     memory_budget::allocation memory, responder client) {
  if (has_scope(context) && target.scope == scope_rule::denied)
    return client.send(
      reject(target, {errc::scope_denied,
                      "this route is not available to tokens with a scope"}));
  const auto tenant = decoder_.tenant_of(context);
  if (!tenant)
    return client.send(reject(target, tenant.reason()));
  context.tenant = *tenant;
  const auto group = shared_.placement().group_of(*tenant);
  context.now = now(group);
  if (auto served = read_levels(target, group, context); !served)
    return client.send(reject(target, served.reason()));
  if (auto needed = decode_and_dispatch(target, context, memory, client))
    wait_to_decode(target, std::move(context), std::move(memory), needed,
                   client);
}

result<void> gateway::read_levels(const route& target, uint32_t group,
                                  request_context& context) const {
  // In this order, because the level rises before the node becomes current.
  const bool is_current =
    node_.status(group).caught_up && currency_[group].is_current();
  context.level = node_.status(group).level.load();
  context.client_level = TRY(read_client_level(context.header));
  if (context.level < serving_level && !is_about_nodes(target)) {
    if (auto obstacle = node_.upgrade_obstacle())
      return error{errc::no_leader,
                   "this node serves no client, because " + *obstacle};
    // A command waits for a leader, which raises the level first.
    if (!target.render)
      return error{errc::no_leader, "this node has not served since it "
                                    "started; /health says why"};
  }
  return check_client_level(context.client_level, context.level, is_current);
}

uint64_t gateway::decode_and_dispatch(const route& target,
                                      request_context& context,
                                      memory_budget::allocation& memory,
                                      const responder& client) {
  ids_.begin_request();
  auto outcome = decoder_.decode(target, context, memory);
  if (auto needed = std::get_if<request_decoder::needs_memory>(&outcome))
    return needed->bytes;
  auto& decoded = std::get<request_decoder::decoded>(outcome);
  std::visit(
    [&]<class Request>(Request& request) {
      if constexpr (std::is_same_v<Request, parsed_command>)
        admit_in_scope(target, context, std::move(request), decoded.size,
                       std::move(memory), client);
      else if constexpr (std::is_same_v<Request, http_response>)
        client.send(std::move(request));
      else if constexpr (std::is_same_v<Request, local_query>)
        run(std::move(request), context, client);
      else if constexpr (std::is_same_v<Request, clock_step>)
        advance_clock(request, client);
      else
        run(target, request, context, client);
    },
    decoded.request);
  return 0;
}

// Later requests of the connection stay unread meanwhile, to keep their order.
void gateway::wait_to_decode(const route& target, request_context context,
                             memory_budget::allocation memory, uint64_t needed,
                             const responder& client) {
  struct waiting_request {
    request_context context;
    memory_budget::allocation memory;
    uint64_t needed;
  };
  auto request = std::make_shared<waiting_request>(
    waiting_request{std::move(context), std::move(memory), needed});
  const auto deadline =
    std::chrono::steady_clock::now() + settings_.admission.hold_us * 1us;
  client.pause_reading(true);
  waiting_.add([this, &target, request, client, deadline] {
    if (memory_budget::reserve_partial(shared_.budget(), request->memory,
                                       request->needed))
      request->needed =
        decode_and_dispatch(target, request->context, request->memory, client);
    if (request->needed > 0 && now_ < deadline)
      return false;
    if (request->needed > 0) {
      ++rejected_;
      client.send(reject(
        target, {errc::overloaded,
                 "the memory budget for requests is exhausted; retry later"}));
    }
    client.pause_reading(false);
    return true;
  });
}

void gateway::admit_in_scope(const route& target,
                             const request_context& context,
                             parsed_command command,
                             request_decoder::command_memory size,
                             memory_budget::allocation memory,
                             const responder& client) {
  if (!has_scope(context))
    return admit(target, context, std::move(command), size, std::move(memory),
                 client);
  scope_guard::request subject{context.principal->scope, std::move(command),
                               shared_.placement().group_of(context.tenant),
                               context.level};
  if (auto decision = scope_guard_.try_decide(subject)) {
    if (!*decision)
      return client.send(reject(target, decision->reason()));
    return admit(target, context, std::move(**decision), size,
                 std::move(memory), client);
  }
  // Later requests of the connection stay unread meanwhile, to keep their
  // order.
  client.pause_reading(true);
  scope_guard_.decide_later(
    std::move(subject),
    std::chrono::steady_clock::now() + settings_.admission.timeout_us * 1us,
    [this, &target, context, size, client,
     held = std::make_shared<memory_budget::allocation>(std::move(memory))](
      scope_guard::decision decision) {
      if (decision)
        admit(target, context, std::move(*decision), size, std::move(*held),
              client);
      else
        client.send(reject(target, decision.reason()));
      client.pause_reading(false);
      flush();
    });
}

void gateway::admit(const route& target, const request_context& context,
                    parsed_command command,
                    request_decoder::command_memory size,
                    memory_budget::allocation memory, const responder& client) {
  auto request = std::make_unique<client_request>();
  if (auto keyed = add_idempotency_key(context, *command); !keyed)
    return client.send(reject(target, keyed.reason()));
  request->group = shared_.placement().group_of(tenant_of(*command));
  add_caller(*command,
             context.principal ? context.principal->subject : std::string{});
  const auto attempt = read_attempt(context);
  if (!attempt)
    return client.send(reject(target, attempt.reason()));
  const auto [readable_at, previous_read_at] = context.first_bytes;
  stampers_[request->group].stamp(
    *command, *attempt, (std::chrono::steady_clock::now() - readable_at) / 1us,
    (readable_at - previous_read_at) / 1us);
  if (actors::is_fenced_by_call(*command))
    request->call_id =
      call_id_of(context, target.method, target.pattern, *attempt);
  request->call_attempt = attempt->number;
  add_required_queues(context, *command);
  if (disk_full_ && domain::grows(*command)) {
    auto response =
      reject(target, {errc::storage_full,
                      "disk usage is above QUEEN_RAFT_DISK_HIGH_PCT"});
    // A full node hands over its leadership, and its clients must follow.
    add_node_ids(response, node_.self(), node_.status(request->group));
    return client.send(std::move(response));
  }
  if (node_.fork() && uses_outbox_checkpoint(*command))
    return client.send(reject(
      target, {errc::bad_request, std::string{config::fork_rejects_relay}}));
  // The leader rejects the steps that add data one by one, because some of them
  // may have committed earlier.
  if (auto steps = std::get_if<domain::commit_steps>(command.get()))
    steps->storage_full = disk_full_;
  request->command = std::move(command);
  services_.metrics.requests().record_command(pushed_items(*request->command));
  request->bytes = size.bytes;
  request->working_bytes = size.working_bytes;
  request->reservation = std::move(memory);
  request->target = &target;
  request->render = context.renderer ? context.renderer : target.render;
  request->output = client;
  request->client_address = context.client_address;
  request->client = client.connection_id();
  request->start_us = env_.steady_us();
  request->ignored = ignored_names(context);
  if (context.principal)
    request->scope = context.principal->scope;
  const bool commits_on_delivery = waits_to_auto_ack(*request->command);
  auto id = admission_.admit(std::move(request));
  if (commits_on_delivery)
    client.on_probes_exhausted([weak = weak_from_this(), id] {
      if (auto self = weak.lock())
        self->end_waiting_pop(id);
    });
  client.on_closed([weak = weak_from_this(), id] {
    if (auto self = weak.lock())
      self->admission_.on_disconnect(id);
  });
}

// Messages that are committed on delivery cannot be handed back, so they must
// not go to a client that may have left.
void gateway::end_waiting_pop(uint64_t id) {
  const auto* waiting =
    static_cast<const client_request*>(admission_.awaited(id));
  if (!waiting)
    return;
  const auto client = waiting->output;
  auto response = waiting->render(*waiting->command, domain::pop_reply{});
  admission_.on_disconnect(id);
  client.send(std::move(response));
}

/// The leader's time, or this node's until it has heard from a leader.
domain::time_us gateway::now(uint32_t group) const {
  auto ahead = node_.status(group).clock_ahead.load();
  return ahead != 0 ? env_.broker_us() + ahead : env_.wall_us();
}

void gateway::advance_clock(const clock_step& step, responder client) {
  const auto& advance = shared_.advance_clock();
  if (!advance)
    return client.send(render_error({errc::clock_not_manual, {}}));
  auto query = queries_.open(std::move(client), {}, time_point::max());
  advance(step, [respond = std::move(query.respond)](const clock_state& now) {
    respond(render_clock(now));
  });
}

void gateway::run(local_query query, const request_context& context,
                  responder client) {
  if (const auto* tenants = node_.tenants())
    if (const auto placed = tenants->check_local_read(context.tenant); !placed)
      return client.send(render_error(placed.reason()));
  auto group = shared_.placement().group_of(context.tenant);
  if (context.header("queen-require-current") == "true" &&
      !currency_[group].is_current())
    return client.send(render_error(
      {errc::retry, "this node has no leader or has not caught up, so its "
                    "lists may be out of date"}));
  queries_.run([query = std::move(query), rows = node_.rows(group),
                now = now(group)] { return query(*rows, now); },
               std::move(client), response_options_of(context),
               std::chrono::steady_clock::now() +
                 settings_.admission.timeout_us * 1us);
}

void gateway::run(const route& target, const node_task& task,
                  const request_context& context, responder client) {
  const auto attempt = read_attempt(context);
  if (!attempt)
    return client.send(reject(target, attempt.reason()));
  // Requests that change something, such as a backup, have no deadline.
  const auto deadline = target.method == "GET"
                          ? std::chrono::steady_clock::now() +
                              settings_.admission.timeout_us * 1us + peer_grace
                          : time_point::max();
  auto query =
    queries_.open(std::move(client), response_options_of(context), deadline);
  auto services = std::make_shared<node_services>(services_);
  services->unbound = &services_;
  services->read = std::move(query.read);
  if (attempt->number != 0 && target.method != "GET")
    services->submit =
      [&shared = shared_, number = attempt->number,
       call = call_id_of(context, target.method, target.pattern, *attempt)](
        auto command, auto timeout, auto on_reply) {
        const auto id =
          actors::is_fenced_by_call(*command) ? call : domain::uuid{};
        shared.primary_gateway().submit(std::move(command), timeout,
                                        std::move(on_reply), id, number);
      };
  // Handlers may refer to the services for as long as they hold the port.
  auto respond = [services, send = std::move(query.respond)](
                   http_response response) { send(std::move(response)); };
  if (primary_)
    return task(*services, std::move(respond));
  services_.post([services, task, respond = std::move(respond)] {
    task(*services, respond);
  });
}

void gateway::submit(std::shared_ptr<const domain::command> command,
                     std::chrono::milliseconds timeout,
                     std::function<void(const domain::reply&)> on_reply,
                     const domain::uuid& call_id, uint64_t call_attempt) {
  auto request = std::make_unique<client_request>();
  request->group = shared_.placement().group_of(tenant_of(*command));
  request->command = std::move(command);
  request->timeout_us = timeout / 1us;
  request->call_id = call_id;
  request->call_attempt = call_attempt;
  request->on_reply = std::move(on_reply);
  admission_.admit(std::move(request));
  flush();
}

// -- admission decisions ------------------------------------------------------

void gateway::send_to_core(uint64_t id,
                           const actors::admission::pending_request& request) {
  domain::reply_to reply{
    shared_from_this(),
    reply_budget::ticket(id, memory_policy_of(*request.command))};
  const auto& received = static_cast<const client_request&>(request);
  const auto request_for = [&](domain::reply_to client) {
    actors::request out{request.command, std::move(client)};
    if (!received.call_id.nil()) {
      out.resend_id = received.call_id;
      out.call_attempt = received.call_attempt;
    }
    return out;
  };
  auto broadcast = [&](const std::shared_ptr<domain::reply_port>& collector) {
    for (uint32_t group = 0; group < batches_.size(); ++group)
      batches_[group].push_back(request_for({collector, group}));
    pending_ += batches_.size();
  };
  const auto groups = batches_.size();
  if (std::holds_alternative<domain::change_members>(*request.command))
    return broadcast(std::make_shared<reply_collector<domain::members_reply>>(
      groups, std::move(reply)));
  if (std::holds_alternative<domain::raise_format>(*request.command) ||
      std::holds_alternative<domain::enable_encryption>(*request.command))
    return broadcast(std::make_shared<reply_collector<domain::format_reply>>(
      groups, std::move(reply)));
  ENSURE(request.group < groups);
  auto& batch = batches_[request.group];
  batch.push_back(request_for(std::move(reply)));
  ++pending_;
  if (batch.size() >= submit_batch_size &&
      std::max(pending_, inflight()) > batch_limit_)
    submit_batch(request.group);
}

// The command may still take effect. Cancelling releases the lease of a pop,
// and keeps the command from being resent to the next leader.
void gateway::cancel(const actors::admission::pending_request& request,
                     uint64_t done) {
  submit_batch(request.group); // in case the request is still pending
  caf::anon_send(
    node_.tenant_group_of(request.group),
    actors::cancel_request{request.command, {shared_from_this(), done}});
}

void gateway::reject(actors::admission::pending_request& request,
                     const error& reason) {
  auto& rejected = static_cast<client_request&>(request);
  rejected_ += reason.code == errc::overloaded;
  if (rejected.on_reply)
    rejected.on_reply(reason);
  else
    rejected.output.send(reject(*rejected.target, reason));
}

bool gateway::has_leader(uint32_t group) const {
  return node_.status(group).leader.load() != 0;
}

// -- submitting commands and receiving replies --------------------------------

void gateway::flush(caf::execution_unit* executor) {
  for (uint32_t group = 0; group < batches_.size(); ++group)
    submit_batch(group, executor);
  ENSURE(pending_ == 0);
}

void gateway::submit_batch(uint32_t group, caf::execution_unit* executor) {
  if (batches_[group].empty())
    return;
  ENSURE(pending_ >= batches_[group].size());
  pending_ -= batches_[group].size();
  auto message = caf::make_mailbox_element(
    nullptr, caf::make_message_id(), {},
    actors::submit{std::exchange(batches_[group], {})});
  caf::actor_cast<caf::strong_actor_ptr>(node_.tenant_group_of(group))
    ->enqueue(std::move(message), executor);
}

void gateway::deliver(uint64_t ticket, domain::reply reply) {
  const auto request = reply_budget::id_of(ticket);
  const auto bytes = response_bytes(reply);
  if (auto memory = reply_budget_.reserve(ticket, bytes))
    return responses_.push({request, std::move(reply), std::move(*memory)});
  // Such a command must not be repeated, so its reply never waits.
  ENSURE(reply_budget::policy_of(ticket) != memory_policy::send);
  std::optional<domain::reply> held;
  if (reply_budget::policy_of(ticket) == memory_policy::hold)
    held = std::move(reply);
  port_->post([this, request, bytes, held = std::move(held)] {
    wait_for_memory(request, bytes, held);
  });
}

// The request stays in flight, so admission enforces its deadline and releases
// its lease if the client disconnects.
void gateway::wait_for_memory(uint64_t request, uint64_t bytes,
                              std::optional<domain::reply> held) {
  admission_.on_reply_deferred(request);
  flush();
  auto memory = std::make_shared<memory_budget::allocation>();
  memory_budget::defer_response(shared_.budget(), *memory, held ? bytes : 0);
  waiting_.add([this, request, bytes, memory, held = std::move(held)] {
    const auto* awaited = admission_.awaited(request);
    if (!awaited) {
      admission_.complete(request);
      return true;
    }
    if (!memory_budget::reserve_response(shared_.budget(), *memory, bytes))
      return false;
    if (held) {
      responses_.push({request, *held, std::move(*memory)});
    } else {
      reply_budget_.set_aside(request, std::move(*memory));
      send_to_core(request, *awaited);
    }
    return true;
  });
}

void gateway::close() {
  port_->close();
  queries_.clear();
  scope_guard_.clear();
  waiting_.clear();
  responses_.close();
}

void gateway::send_responses(size_t max_count) {
  const auto pending_before = pending_;
  responses_.send(max_count, [this](response_queue::item&& reply) {
    respond(std::move(reply));
  });
  // A completed request may have admitted waiting ones.
  if (pending_ != pending_before)
    flush();
}

void gateway::respond(response_queue::item reply) {
  const auto& result = reply.reply;
  auto done = admission_.complete(reply.request);
  if (done &&
      done->stage != actors::admission::pending_request::state::abandoned) {
    auto& request = static_cast<client_request&>(*done);
    if (request.on_reply)
      return request.on_reply(result);
    auto elapsed_us = env_.steady_us() - request.start_us;
    services_.metrics.record_reply(
      *request.command, result, request.group, now(request.group),
      static_cast<uint64_t>(elapsed_us), request.client_address);
    hide_names_outside(request.scope, reply.reply);
    auto original = original_command(*request.command, result);
    auto decrypted = domain::with_decrypted_payloads(
      result, node_.store(request.group).payload_key);
    bool undecryptable = decrypted && decrypted->failed;
    auto response = request.render(original ? *original : *request.command,
                                   decrypted ? decrypted->response : result);
    if (original)
      response.headers.emplace_back("Idempotent-Replay", "true");
    if (!undecryptable && actors::is_final(*request.command, result))
      response.headers.emplace_back("Queen-Final", "true");
    add_ignored(response, std::move(request.ignored));
    add_node_ids(response, node_.self(), node_.status(request.group));
    response.memory = std::move(reply.memory);
    if (takes_a_lease(result) && !undecryptable)
      response.pending_delivery =
        delivery{[self = weak_from_this(), command = request.command,
                  group = request.group] {
          if (auto alive = self.lock())
            alive->release_undelivered(command, group);
        }};
    request.output.send_on_io_thread(std::move(response));
    if (undecryptable || actors::may_hold_lease(*request.command, result))
      admission_.on_undelivered(request.command, request.group);
  }
}

void gateway::release_undelivered(
  std::shared_ptr<const domain::command> command, uint32_t group) {
  if (responses_.closed())
    return;
  asio::dispatch(io_,
                 [self = shared_from_this(), command = std::move(command),
                  group] { self->admission_.on_undelivered(command, group); });
}

void gateway::tick(time_point now, bool disk_full) {
  now_ = now;
  disk_full_ = disk_full;
  for (auto& stamper : stampers_)
    stamper.tick();
  for (auto& currency : currency_)
    currency.tick();
  admission_.tick(now.time_since_epoch() / 1us);
  waiting_.retry();
  queries_.tick(now);
  ordered_queues_.tick(now);
  scope_guard_.tick(now);
  publish_load();
  flush();
}

} // namespace queen::net
