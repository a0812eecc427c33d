#include "net/http/gateway.hpp"

#include "actors/consumer_group/give_back.hpp"
#include "actors/domain/operations.hpp"
#include "actors/domain/payloads.hpp"
#include "actors/group/events.hpp"
#include "config/version.hpp"
#include "net/http/api/answer_board.hpp"
#include "net/http/api/caller.hpp"
#include "net/http/api/idempotency.hpp"
#include "net/http/api/service.hpp"
#include "net/http/encodings.hpp"
#include "net/http/gathering.hpp"
#include "net/http/json/json_writer.hpp"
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

/// The lowest at which a group writes.
format_level format_level_of(const actors::node& node) {
  auto lowest = newest_level;
  for (uint32_t g = 0; g < node.groups(); ++g)
    lowest = std::min(lowest, node.status(g).level.load());
  return lowest;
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
                 gateway_settings settings, gateway* first)
  : io_(io), services_(first ? first->services_ : of), node_(of.node),
    env_(of.env), ids_(of.env), settings_(std::move(settings)),
    calls_(settings_.admission, *this, first ? first->room() : nullptr),
    readiness_(of.node.groups(), settings_.ready_lag / 1us),
    turn_(of.node.groups()), first_(first) {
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
  services_.post = [&io](auto what) { asio::post(io, std::move(what)); };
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
  if (auto packed = call.header("content-encoding")) {
    auto plain = unpacked(*packed, call.body, settings_.bounds.body_bytes_max);
    if (!plain)
      return client.send(refuse(to, plain.reason()));
    call.body = std::move(*plain);
  }
  auto asked = to.parse(call, settings_.bounds, ids_);
  // A refusal may have ended the reading, so it says nothing of what is left.
  if (auto answer = std::get_if<rendered>(&asked))
    return client.send(std::move(*answer));
  if (auto step = std::get_if<clock_step>(&asked))
    return move_time(*step, std::move(client));
  auto ignored = ignored_in(call);
  auto manner_of_looks = [&]() -> manner {
    return {std::move(ignored),
            takes_gzip(call.header("accept-encoding").value_or(""))};
  };
  if (auto question = std::get_if<look>(&asked))
    return run(std::move(*question), call.tenant, std::move(client),
               manner_of_looks());
  if (auto question = std::get_if<node_call>(&asked))
    return run(*question, std::move(client), manner_of_looks());
  auto one = std::make_unique<client_call>();
  auto named =
    with_idempotency_key(call, std::get<command_ptr>(std::move(asked)));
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
  one->bytes = call.body ? call.body->size() : 0;
  one->room = std::move(room);
  one->to = &to;
  one->render = call.answer_as ? call.answer_as : to.render;
  one->client = client;
  one->begun_us = env_.steady_us();
  one->ignored = std::move(ignored);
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
  mover_(by, [client = std::move(client)](const clock_state& now) mutable {
    client.send(render_clock(now));
  });
}

// Called where the answer was made, so that the io thread packs nothing.
void gateway::manner::dress(rendered& answer) const {
  add_ignored(answer, ignored);
  auto has = [&](std::string_view name) {
    return std::any_of(answer.headers.begin(), answer.headers.end(),
                       [&](auto& header) { return header.first == name; });
  };
  constexpr size_t packed_from = 1024;
  // A tag names the bytes that it came with.
  if (!gzip || answer.body.size() <= packed_from || has("Content-Encoding") ||
      has("ETag"))
    return;
  answer.body = to_gzip(answer.body);
  answer.headers.emplace_back("Content-Encoding", "gzip");
  answer.headers.emplace_back("Vary", "Accept-Encoding");
}

// A long list must hold up neither clients nor actors.
void gateway::run(look question, const domain::uuid& tenant, responder client,
                  manner how) {
  auto group = group_of(tenant);
  ++*looking_;
  services_.read([question = std::move(question), client = std::move(client),
                  how = std::move(how), looking = looking_,
                  &rows = node_.store(group), now = now(group)] {
    rendered out;
    try {
      out = question(rows, now);
    } catch (const std::exception& why) { // no memory for it, most likely
      out = render_error({errc::internal, why.what()});
    }
    how.dress(out);
    client.send(std::move(out));
    --*looking;
  });
}

void gateway::run(const node_call& question, responder client, manner how) {
  ++*looking_;
  auto answer = [client = std::move(client), how = std::move(how),
                 looking = looking_](rendered out) {
    how.dress(out);
    client.send(std::move(out));
    --*looking;
  };
  if (!first_)
    return question(services_, std::move(answer));
  services_.post([this, question, answer = std::move(answer)] {
    question(first_->services_, answer);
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
  domain::reply_to answer{shared_from_this(), id};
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

void gateway::deliver(uint64_t request, domain::reply answer) {
  bool first = false;
  {
    std::lock_guard lock{mutex_};
    if (closed_)
      return;
    first = arrived_.empty();
    arrived_.emplace_back(request, std::move(answer));
  }
  // One wake-up of the io thread serves all that arrives until it looks.
  if (first)
    answer_later();
}

void gateway::close() {
  std::lock_guard lock{mutex_};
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
    for (auto& [request, reply] : some)
      if (std::holds_alternative<domain::pop_reply>(reply) == pops)
        finish(request, domain::reply{std::move(reply)});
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

void gateway::finish(uint64_t request, const domain::reply& answer) {
  auto done = calls_.answered(request);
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

// -- health -------------------------------------------------------------------

// Committed first: read after it, applied can only be nearer.
static uint64_t committed_in(const actors::group_status& s) {
  return std::max(s.commit.load(), s.leader_commit.load());
}

void gateway::look_at_groups() {
  for (uint32_t g = 0; g < node_.groups(); ++g) {
    auto& s = node_.status(g);
    bool own = s.leader.load() == node_.self();
    auto committed = committed_in(s);
    readiness_.look(g,
                    {s.quorum.load() && (!own || s.leads.load()),
                     s.caught_up.load(), committed, s.applied.load()},
                    now_.time_since_epoch() / 1us);
  }
}

void gateway::tick(time_point now, unsigned disk_used_percent) {
  now_ = now;
  disk_full_ = disk_used_percent >= settings_.disk_high_percent;
  node_.set_storage_full(disk_full_);
  look_at_groups();
  calls_.tick(now.time_since_epoch() / 1us);
  note_load();
  flush();
}

static const char* role_of(const actors::group_status& s, uint64_t self) {
  if (s.leads.load())
    return "leader";
  auto leader = s.leader.load();
  return leader == 0 || leader == self ? "candidate" : "follower";
}

gateway::raft_numbers gateway::all_groups() const {
  raft_numbers all;
  for (uint32_t g = 0; g < node_.groups(); ++g) {
    auto& s = node_.status(g);
    uint64_t agreed = committed_in(s), done = s.applied.load();
    all.term = std::max(all.term, s.term.load());
    all.applied += done;
    all.commit += agreed;
    all.lag = std::max(all.lag, agreed > done ? agreed - done : 0);
  }
  return all;
}

uint64_t gateway::quorum_silent_ms() const {
  int64_t worst = 0;
  for (uint32_t g = 0; g < node_.groups(); ++g)
    worst =
      std::max(worst, env_.steady_us() - node_.pulse(g).quorum_at_us.load());
  return static_cast<uint64_t>(worst / 1000);
}

rendered gateway::metrics() {
  look_at_groups();
  auto all = all_groups();
  process_numbers out;
  auto& used = services_.numbers.machine();
  out.uptime_s = services_.numbers.uptime_s();
  out.requests = services_.numbers.edge().requests;
  out.resident_bytes = used.resident_bytes;
  out.user_s = static_cast<double>(used.user_us) / 1e6;
  out.system_s = static_cast<double>(used.system_us) / 1e6;
  out.messages = services_.numbers.pushes();
  out.role = role_of(node_.status(0), node_.self());
  out.leader = readiness_.led();
  out.term = all.term;
  out.applied = all.applied;
  out.commit = all.commit;
  out.quorum_ack_ms = quorum_silent_ms();
  return show_metrics(out);
}

rendered gateway::health() {
  look_at_groups();
  auto missing =
    draining_ ? "this node is shutting down" : readiness_.missing();
  json_writer out{512};
  auto all = all_groups();
  auto self = node_.self();
  out.begin_object()
    .text("status", missing.empty() ? "healthy" : "unhealthy")
    .text("engine", "raft")
    .text("version", version)
    .text("clock", env_.moved() ? "manual" : "system");
  if (!missing.empty())
    out.text("reason", missing);
  out.key("raft").begin_object();
  out.number("node", self)
    .text("role", role_of(node_.status(0), self))
    .boolean("leader", readiness_.led())
    .number("leaderId", node_.status(0).leader.load())
    .number("term", all.term)
    .number("applied", all.applied)
    .number("commit", all.commit)
    .number("lag", all.lag)
    .number("lagMs", static_cast<uint64_t>(readiness_.lag_us() / 1000))
    .number("quorumAckMs", quorum_silent_ms())
    .boolean("storageReady", !disk_full_)
    .number("clusterVersion", format_level_of(node_))
    .number("kinds", std::variant_size_v<domain::effect>);
  // No entry is ever skipped, and a node that cannot apply one ends.
  out.key("apply").begin_object().null("failure");
  out.key("skipped").begin_array().end_array().end_object();
  out.key("groups").begin_array();
  for (uint32_t g = 0; g < node_.groups(); ++g) {
    auto& s = node_.status(g);
    out.begin_object()
      .number("group", g)
      .text("role", role_of(s, self))
      .number("leader", s.leader.load())
      .number("term", s.term.load())
      .number("applied", s.applied.load())
      .number("commit", s.commit.load())
      .number("restarts", s.restarts.load())
      .end_object();
  }
  out.end_array().end_object().end_object();
  return {missing.empty() ? 200u : 503u, out.take(), {}};
}

} // namespace queen::net
