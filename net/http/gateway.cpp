#include "net/http/gateway.hpp"

#include "actors/consumer_group/give_back.hpp"
#include "actors/domain/operations.hpp"
#include "actors/domain/payloads.hpp"
#include "actors/group/events.hpp"
#include "net/http/api/answer_board.hpp"
#include "net/http/api/caller.hpp"
#include "net/http/api/idempotency.hpp"
#include "net/http/api/names.hpp"
#include "net/http/encodings.hpp"
#include "net/http/gathering.hpp"
#include "net/http/metrics/numbers.hpp"

#include <boost/asio/dispatch.hpp>
#include <boost/asio/post.hpp>
#include <caf/send.hpp>

#include <algorithm>
#include <span>

namespace queen::net {

using namespace std::chrono_literals;

namespace {

// A turn of the loop may read a hundred requests; the engine begins with the
// first ones while the edge still reads the others.
constexpr size_t handed_over_at_once = 8;
// The first answers of a batch leave while the others are written.
constexpr size_t answered_at_once = 8;
// Room for more than so many came with a burst.
constexpr size_t answers_kept_room = 256;
// A question to the node waits for silent peers before it reads anything.
constexpr auto peer_grace = 5s;
// Like a plain body that arrives in one read, it never waits for slow uploads.
constexpr uint64_t small_body_bytes = 64 << 10;

uint64_t payload_bytes(const domain::command& command) {
  uint64_t bytes = 0;
  if (auto step = std::get_if<domain::transaction>(&command)) {
    for (const auto& push : step->pushes)
      bytes += push.payload.view.size();
    for (const auto& timer : step->timers)
      bytes += timer.payload.view.size();
  }
  return bytes;
}

const domain::uuid& tenant_of(const domain::command& what) {
  return std::visit([](auto& c) -> const domain::uuid& { return c.tenant; },
                    what);
}

bool takes_a_lease(const domain::reply& answer) {
  auto pop = std::get_if<domain::pop_reply>(&answer);
  return pop && !pop->lease_id.nil();
}

void add_ignored(rendered& answer, std::string names) {
  if (!names.empty())
    answer.headers.emplace_back("Queen-Ignored", std::move(names));
}

} // namespace

gateway::gateway(asio::io_context& io, const node_services& of,
                 read_executor& reads, gateway_settings settings,
                 gateway* first)
  : io_(io), services_(first ? first->services_ : of), node_(of.node),
    env_(of.env), ids_(of.env), settings_(std::move(settings)),
    calls_(settings_.admission, *this, first ? first->room() : nullptr),
    health_(of.node, of.env, settings_.ready_lag), turn_(of.node.groups()),
    port_(std::make_shared<io_port>(io)), queries_(port_, reads, room()),
    budget_(room()), first_(first) {
  if (first) {
    first->others_.push_back(this);
    return;
  }
  services_.submit = [this](auto what, auto wait, auto told) {
    submit(std::move(what), wait, std::move(told));
  };
  services_.group_of = [this](const auto& tenant) { return group_of(tenant); };
  services_.load = [this] {
    note_load();
    auto sum = load();
    for (auto other : others_) {
      auto more = other->load();
      sum.parked += more.parked;
      sum.held += more.held;
      sum.refused += more.refused;
    }
    return sum;
  };
  services_.post = [port = port_](auto work) { port->post(std::move(work)); };
  services_.read = [&reads](auto work) { reads.submit({std::move(work)}); };
  constexpr int64_t second_us = 1'000'000;
  services_.needs =
    std::make_shared<answer_board>(2 * second_us, 600 * second_us);
  services_.queue_lists =
    std::make_shared<answer_board>(second_us, 10 * second_us);
}

void gateway::note_load() {
  load_.parked.store(calls_.waiting(), std::memory_order_relaxed);
  load_.held.store(calls_.held(), std::memory_order_relaxed);
  load_.refused.store(refused_, std::memory_order_relaxed);
}

call_load gateway::load() const {
  return {load_.parked.load(std::memory_order_relaxed),
          load_.held.load(std::memory_order_relaxed),
          load_.refused.load(std::memory_order_relaxed)};
}

uint32_t gateway::group_of(const domain::uuid& tenant) const {
  auto pinned = settings_.pinned_tenants.find(tenant);
  if (pinned != settings_.pinned_tenants.end())
    return pinned->second;
  std::string_view bytes{reinterpret_cast<const char*>(tenant.bytes.data()),
                         tenant.bytes.size()};
  return static_cast<uint32_t>(domain::id_hash(bytes) % node_.groups());
}

rendered gateway::refuse(const route& from, const error& why) {
  ids_.begin_request();
  return from.refuse(why, ids_);
}

void gateway::handle(const route& to, http_call call,
                     actors::request_room::share room, responder client) {
  ids_.begin_request();
  auto tenant = call.who && call.who->tenant
                  ? result<domain::uuid>{*call.who->tenant}
                  : resolve_tenant(call.header, settings_.bounds);
  if (tenant && actors::events::is_home(*tenant))
    tenant = error{errc::bad_tenant, "the ids that begin with these six bytes "
                                     "are the broker's own"};
  if (!tenant)
    return client.send(refuse(to, tenant.reason()));
  call.tenant = *tenant;
  call.now = now(group_of(*tenant));
  const auto needed = dispatch(to, call, room, client);
  if (needed == 0)
    return;
  struct waiting_request {
    http_call call;
    actors::request_room::share room;
    uint64_t needed;
  };
  auto request = std::make_shared<waiting_request>(
    waiting_request{std::move(call), std::move(room), needed});
  const auto deadline =
    std::chrono::steady_clock::now() + settings_.admission.hold_us * 1us;
  client.pause_reading(true);
  waiting_.add([this, &to, request, client, deadline] {
    if (actors::request_room::arrive(this->room(), request->room,
                                     request->needed)) {
      ids_.begin_request();
      request->needed = dispatch(to, request->call, request->room, client);
    }
    if (request->needed > 0 && now_ < deadline)
      return false;
    if (request->needed > 0) {
      ++refused_;
      client.send(
        refuse(to, {errc::overloaded, "too many bytes are in flight already"}));
    }
    client.pause_reading(false);
    return true;
  });
}

result<uint64_t> gateway::decompress(http_call& call,
                                     actors::request_room::share& room) const {
  auto encoding = call.header("content-encoding");
  if (!encoding || !call.body)
    return uint64_t{0};
  const uint64_t compressed = call.body->size();
  uint64_t needed = 0;
  auto may_grow = [&](size_t bytes) {
    if (bytes > small_body_bytes && compressed + bytes > room.bytes() &&
        !actors::request_room::arrive(this->room(), room, compressed + bytes))
      needed = compressed + bytes;
    return needed == 0;
  };
  auto plain =
    unpacked(*encoding, call.body, settings_.bounds.body_bytes_max, may_grow);
  if (needed > 0)
    return needed;
  if (!plain)
    return plain.reason();
  call.body = std::move(*plain);
  return uint64_t{0};
}

uint64_t gateway::dispatch(const route& to, http_call& call,
                           actors::request_room::share& room,
                           const responder& client) {
  const auto received = call.body;
  auto respond = [&](rendered response) -> uint64_t {
    client.send(std::move(response));
    return 0;
  };
  // A request that waits holds neither decompressed bytes nor their share.
  auto wait_for = [&](uint64_t bytes) {
    call.body = received;
    call.document.reset();
    actors::request_room::shrink(room, received->size());
    return bytes;
  };
  auto needed = decompress(call, room);
  if (!needed)
    return respond(refuse(to, needed.reason()));
  if (*needed > 0)
    return wait_for(*needed);
  auto asked = to.parse(call, settings_.bounds, ids_);
  // A refusal may have ended the reading, so it says nothing of what is left.
  if (auto answer = std::get_if<rendered>(&asked))
    return respond(std::move(*answer));
  if (auto problem =
        check_path_names(to.method, to.pattern, call.path, settings_.bounds);
      !problem.empty())
    return respond(refuse(to, {errc::bad_request, std::move(problem)}));
  auto command = std::get_if<command_ptr>(&asked);
  if (!command) {
    response_options options{
      ignored_in(call),
      takes_gzip(call.header("accept-encoding").value_or(""))};
    if (auto step = std::get_if<clock_step>(&asked))
      move_time(*step, client);
    else if (auto question = std::get_if<look>(&asked))
      run(std::move(*question), call.tenant, client, std::move(options));
    else
      run(to, std::get<node_call>(asked), client, std::move(options));
    return 0;
  }
  // Binary bodies and timers may carry payloads that the parser decompressed.
  const uint64_t body_bytes = call.body ? call.body->size() : 0;
  const auto bytes = std::max(body_bytes, payload_bytes(**command));
  if (received &&
      bytes > std::max({body_bytes, room.bytes(), small_body_bytes}) &&
      !actors::request_room::arrive(this->room(), room, bytes))
    return wait_for(bytes);
  admit(to, call, std::move(*command), bytes, std::move(room), client);
  return 0;
}

void gateway::admit(const route& to, const http_call& call, command_ptr command,
                    uint64_t bytes, actors::request_room::share room,
                    const responder& client) {
  auto one = std::make_unique<client_call>();
  auto named = with_idempotency_key(call, std::move(command));
  if (!named)
    return client.send(refuse(to, named.reason()));
  one->group = group_of(tenant_of(**named));
  one->what =
    with_caller(std::move(*named), call.who ? call.who->subject : std::string{},
                node_, one->group);
  if (disk_full_ && domain::grows(*one->what))
    return client.send(refuse(
      to, {errc::storage_full, "the disk is over QUEEN_RAFT_DISK_HIGH_PCT"}));
  auto step = std::get_if<domain::transaction>(one->what.get());
  services_.numbers.asked(step ? step->pushes.size() : 0);
  one->bytes = bytes;
  one->room = std::move(room);
  one->to = &to;
  one->render = call.answer_as ? call.answer_as : to.render;
  one->client = client;
  one->begun_us = env_.steady_us();
  one->ignored = ignored_in(call);
  auto id = calls_.ask(std::move(one));
  client.on_closed([weak = weak_from_this(), id] {
    if (auto self = weak.lock())
      self->calls_.gone(id);
  });
}

/// As the leader's clock has it; this node's own, before it has heard of one.
domain::time_us gateway::now(uint32_t group) const {
  auto ahead = node_.status(group).clock_ahead.load();
  return ahead != 0 ? env_.broker_us() + ahead : env_.wall_us();
}

void gateway::move_time(const clock_step& by, responder client) {
  if (!mover_)
    return client.send(render_error({errc::clock_not_manual, {}}));
  auto query = queries_.open(std::move(client), {}, time_point::max());
  mover_(by, [answer = std::move(query.answer)](const clock_state& now) {
    answer(render_clock(now));
  });
}

void gateway::run(look question, const domain::uuid& tenant, responder client,
                  response_options options) {
  auto group = group_of(tenant);
  queries_.run([question = std::move(question), rows = node_.rows(group),
                now = now(group)] { return question(*rows, now); },
               std::move(client), std::move(options),
               std::chrono::steady_clock::now() +
                 settings_.admission.answer_us * 1us);
}

void gateway::run(const route& to, const node_call& question, responder client,
                  response_options options) {
  // A change, such as a backup, takes as long as it takes.
  const auto deadline = to.method == "GET"
                          ? std::chrono::steady_clock::now() +
                              settings_.admission.answer_us * 1us + peer_grace
                          : time_point::max();
  auto query = queries_.open(std::move(client), std::move(options), deadline);
  auto services = std::make_shared<node_services>(services_);
  services->unbound = first_ ? &first_->services_ : &services_;
  services->read = std::move(query.read);
  // Handlers may refer to the services for as long as they hold the port.
  auto answer = [services, send = std::move(query.answer)](rendered response) {
    send(std::move(response));
  };
  if (!first_)
    return question(*services, std::move(answer));
  services_.post([services, question, answer = std::move(answer)] {
    question(*services, answer);
  });
}

void gateway::submit(std::shared_ptr<const domain::command> what,
                     std::chrono::milliseconds wait,
                     std::function<void(const domain::reply&)> told) {
  auto one = std::make_unique<client_call>();
  one->group = group_of(tenant_of(*what));
  one->what = std::move(what);
  one->answer_us = wait / 1us;
  one->told = std::move(told);
  calls_.ask(std::move(one));
  flush();
}

// -- what admission decides ---------------------------------------------------

void gateway::hand_over(uint64_t id, const actors::admission::call& call) {
  domain::reply_to answer{
    shared_from_this(), reply_budget::ticket(id, memory_policy_of(*call.what))};
  auto ask_all = [&](const std::shared_ptr<domain::reply_port>& gathers) {
    for (uint32_t g = 0; g < turn_.size(); ++g)
      turn_[g].push_back({call.what, {gathers, g}});
    unsent_ += turn_.size();
  };
  const auto groups = turn_.size();
  if (std::holds_alternative<domain::change_members>(*call.what))
    return ask_all(std::make_shared<gathering<domain::members_reply>>(
      groups, std::move(answer)));
  if (std::holds_alternative<domain::raise_format>(*call.what))
    return ask_all(std::make_shared<gathering<domain::format_reply>>(
      groups, std::move(answer)));
  auto& turn = turn_[call.group];
  turn.push_back({call.what, std::move(answer)});
  ++unsent_;
  if (turn.size() >= handed_over_at_once &&
      std::max(unsent_, open()) > gathers_)
    hand_over(call.group);
}

// Whatever it asked for is done or not. A pop has something to give back, and
// in a cluster the tenant group need not send the call to the next leader.
void gateway::forget(const actors::admission::call& call, uint64_t done) {
  hand_over(call.group); // the call itself, if it is still here
  caf::anon_send(node_.door(call.group),
                 actors::forget_request{call.what, {shared_from_this(), done}});
}

void gateway::refuse(actors::admission::call& call, const error& why) {
  auto& from = static_cast<client_call&>(call);
  refused_ += why.code == errc::overloaded;
  if (from.told)
    from.told(why);
  else
    from.client.send(refuse(*from.to, why));
}

bool gateway::led(uint32_t group) const {
  return node_.status(group).leader.load() != 0;
}

// -- to the engine and back ---------------------------------------------------

void gateway::flush(caf::execution_unit* here) {
  for (uint32_t g = 0; g < turn_.size(); ++g)
    hand_over(g, here);
}

void gateway::hand_over(uint32_t group, caf::execution_unit* here) {
  if (turn_[group].empty())
    return;
  unsent_ -= turn_[group].size();
  auto mail =
    caf::make_mailbox_element(nullptr, caf::make_message_id(), {},
                              actors::submit{std::exchange(turn_[group], {})});
  caf::actor_cast<caf::strong_actor_ptr>(node_.door(group))
    ->enqueue(std::move(mail), here);
}

void gateway::deliver(uint64_t ticket, domain::reply answer) {
  const auto request = reply_budget::id_of(ticket);
  const auto bytes = response_bytes(answer);
  if (auto memory = budget_.reserve(ticket, bytes))
    return arrive({request, std::move(answer), std::move(*memory)});
  std::optional<domain::reply> held;
  if (reply_budget::policy_of(ticket) == when_memory_is_short::hold)
    held = std::move(answer);
  port_->post([this, request, bytes, held = std::move(held)] {
    wait_for_memory(request, bytes, held);
  });
}

void gateway::arrive(arrival reply) {
  const std::lock_guard lock{mutex_};
  if (closed_)
    return;
  // One wake-up of the io thread serves all that arrives until it looks.
  if (arrived_.empty())
    answer_later();
  arrived_.push_back(std::move(reply));
}

// The call stays open, so admission enforces its deadline and releases its
// lease if the client leaves.
void gateway::wait_for_memory(uint64_t request, uint64_t bytes,
                              std::optional<domain::reply> held) {
  auto memory = std::make_shared<actors::request_room::share>();
  actors::request_room::defer_response(room(), *memory, held ? bytes : 0);
  waiting_.add([this, request, bytes, memory, held = std::move(held)] {
    const auto* call = calls_.awaited(request);
    if (!call) {
      calls_.answered(request);
      return true;
    }
    if (!actors::request_room::reserve_response(room(), *memory, bytes))
      return false;
    if (held) {
      arrive({request, *held, std::move(*memory)});
    } else {
      budget_.set_aside(request, std::move(*memory));
      hand_over(request, *call);
    }
    return true;
  });
}

void gateway::close() {
  port_->close();
  queries_.clear();
  waiting_.clear();
  const std::lock_guard lock{mutex_};
  closed_ = true;
}

void gateway::answer_later() {
  asio::post(
    io_, [self = shared_from_this()] { self->send_answers(answered_at_once); });
}

void gateway::send_answers(size_t most) {
  const auto unsent_before = unsent_;
  if (leaving_.empty()) {
    const std::lock_guard lock{mutex_};
    leaving_.swap(arrived_);
  }
  auto some = std::span{leaving_}.subspan(left_);
  some = some.first(std::min(most, some.size()));
  // Consumers first: their work begins with the answer, the others' ends.
  for (bool pops : {true, false})
    for (auto& each : some)
      if (std::holds_alternative<domain::pop_reply>(each.reply) == pops)
        finish(std::move(each));
  left_ += some.size();
  if (left_ == leaving_.size()) {
    leaving_.clear();
    if (leaving_.capacity() > answers_kept_room)
      leaving_.shrink_to_fit();
    left_ = 0;
  }
  // An answer makes room for calls that were held.
  if (unsent_ != unsent_before)
    flush();
  const std::lock_guard lock{mutex_};
  if (!some.empty() && !(leaving_.empty() && arrived_.empty()))
    answer_later();
}

void gateway::finish(arrival reply) {
  const auto& answer = reply.reply;
  auto done = calls_.answered(reply.request);
  if (done && done->at != actors::admission::call::state::left) {
    auto& call = static_cast<client_call&>(*done);
    if (call.told)
      return call.told(answer);
    auto waited_us = env_.steady_us() - call.begun_us;
    services_.numbers.answered(*call.what, answer, call.group, now(call.group),
                               static_cast<uint64_t>(waited_us / 1000));
    auto first = first_asked(*call.what, answer);
    auto open =
      domain::with_open_payloads(answer, node_.store(call.group).payload_key);
    bool closed = open && std::holds_alternative<error>(*open);
    auto out = call.render(first ? *first : *call.what, open ? *open : answer);
    if (first)
      out.headers.emplace_back("Idempotent-Replay", "true");
    add_ignored(out, std::move(call.ignored));
    out.memory = std::move(reply.memory);
    if (takes_a_lease(answer) && !closed)
      out.gives = delivery{
        [self = weak_from_this(), what = call.what, group = call.group] {
          if (auto here = self.lock())
            here->unseen(what, group);
        }};
    call.client.send_from_here(std::move(out));
    if (closed || actors::may_hold_lease(*call.what, answer))
      calls_.unseen(call.what, call.group);
  }
}

void gateway::unseen(std::shared_ptr<const domain::command> what,
                     uint32_t group) {
  {
    std::lock_guard lock{mutex_};
    if (closed_)
      return;
  }
  asio::dispatch(io_, [self = shared_from_this(), what = std::move(what),
                       group] { self->calls_.unseen(what, group); });
}

void gateway::drain() {
  draining_ = true;
  calls_.drain();
}

void gateway::tick(time_point now, unsigned disk_used_percent) {
  now_ = now;
  disk_full_ = disk_used_percent >= settings_.disk_high_percent;
  node_.set_storage_full(disk_full_);
  health_.observe(now);
  calls_.tick(now.time_since_epoch() / 1us);
  waiting_.retry();
  queries_.tick(now);
  note_load();
  flush();
}

} // namespace queen::net
