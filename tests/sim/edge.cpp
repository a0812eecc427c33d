#include "tests/sim/edge.hpp"

#include "actors/consumer_group/lease_release.hpp"
#include "actors/domain/operations.hpp"
#include "actors/domain/payloads.hpp"
#include "actors/protocol/repeat_rule.hpp"
#include "actors/protocol/tenant_guard.hpp"

#include <caf/send.hpp>

namespace queen::sim {

namespace {

// Small, so that requests sometimes have to wait for admission.
constexpr uint64_t admitted_bytes_max = 2048;
constexpr uint64_t item_bytes = 60; // around each payload of a request
constexpr int64_t lag_max_us = 5'000'000;
constexpr unsigned disk_high_percent = 85;

uint64_t body_bytes(const domain::command& command) {
  auto transaction = std::get_if<domain::transaction>(&command);
  if (!transaction)
    return 0;
  uint64_t out =
    item_bytes * (transaction->acks.size() + transaction->timers.size());
  for (auto& p : transaction->pushes)
    out += item_bytes + p.payload.view.size();
  for (auto& k : transaction->kv)
    out += item_bytes + k.value.view.size();
  return out;
}

actors::admission_limits limits() {
  actors::admission_limits out;
  out.bytes_max = admitted_bytes_max;
  return out;
}

} // namespace

edge::edge(surroundings& host, actors::node& node, faulty_disk& disk,
           actors::environment& env)
  : host_(&host), node_(node), disk_(disk), env_(env),
    admission_(limits(), *this), readiness_(node.groups(), lag_max_us) {
  for (uint32_t group = 0; group < node.groups(); ++group)
    stampers_.emplace_back(env, node.status(group));
}

std::shared_ptr<edge> edge::make(surroundings& host, actors::node& node,
                                 faulty_disk& disk, actors::environment& env) {
  std::shared_ptr<edge> out{new edge(host, node, disk, env)};
  out->self_ = out;
  return out;
}

domain::command edge::stamped(uint32_t group, domain::command command,
                              int64_t age_us, int64_t silence_us) const {
  auto attempt = actors::stamp_of(command);
  const auto ahead_us = node_.status(group).clock_ahead.load();
  attempt.received_at =
    ahead_us != 0 ? env_.broker_us() + ahead_us : env_.wall_us();
  stampers_[group].stamp(command, attempt, age_us, silence_us);
  return command;
}

void edge::submit(uint32_t group,
                  std::shared_ptr<const domain::command> command,
                  uint64_t request, const envelope& http) {
  if (const auto* tenants = node_.tenants())
    group = tenants->placement().group_of(
      std::visit([](const auto& body) { return body.tenant; }, *command));
  auto pending = std::make_unique<client_request>();
  pending->bytes = body_bytes(*command);
  pending->command = std::move(command);
  pending->group = group;
  pending->request = request;
  pending->http = http;
  // The reply may arrive before this returns.
  auto id = admission_.admit(std::move(pending));
  open_.emplace(request, id);
}

void edge::disconnect(uint32_t group,
                      std::shared_ptr<const domain::command> command,
                      uint64_t request) {
  if (auto i = open_.find(request); i != open_.end()) {
    admission_.on_disconnect(i->second);
    open_.erase(i);
  } else if (domain::pop_of(*command) != nullptr) {
    admission_.on_undelivered(std::move(command), group);
  }
}

void edge::drain() {
  draining_ = true;
  admission_.drain();
}

void edge::tick(int64_t steady_us) {
  auto used = disk_.used_percent("node");
  node_.set_storage_full(used && *used >= disk_high_percent);
  for (uint32_t g = 0; g < node_.groups(); ++g) {
    auto& status = node_.status(g);
    bool own = status.leader.load() == node_.self();
    actors::group_view view;
    view.has_leader = status.quorum.load() && (!own || status.leads.load());
    view.caught_up = status.caught_up.load();
    view.committed =
      std::max(status.commit.load(), status.leader_commit.load());
    view.applied = status.applied.load();
    stampers_[g].tick();
    readiness_.observe(g, view, steady_us);
  }
  last_tick_us_ = steady_us;
  admission_.tick(steady_us);
}

void edge::deliver(uint64_t id, domain::reply reply) {
  if (!host_)
    return;
  auto done = admission_.complete(id);
  cancelling_.erase(id);
  if (!done ||
      done->stage == actors::admission::pending_request::state::abandoned)
    return;
  auto request = static_cast<client_request&>(*done).request;
  open_.erase(request);
  auto decrypted = domain::with_decrypted_payloads(
    reply, node_.store(done->group).payload_key);
  if (decrypted)
    reply = std::move(decrypted->response);
  if ((decrypted && decrypted->failed) ||
      actors::may_hold_lease(*done->command, reply))
    admission_.on_undelivered(done->command, done->group);
  host_->answered(request, std::move(reply));
}

void edge::send_to_core(uint64_t id,
                        const actors::admission::pending_request& admitted) {
  actors::request submitted;
  submitted.command = admitted.command;
  submitted.client = {self_.lock(), id};
  const auto& http = static_cast<const client_request&>(admitted).http;
  if (!http.call_id.nil() && actors::is_fenced_by_call(*admitted.command)) {
    submitted.resend_id = http.call_id;
    submitted.call_attempt = http.call_attempt;
  }
  caf::anon_send(node_.tenant_group_of(admitted.group),
                 actors::submit{{std::move(submitted)}});
}

void edge::cancel(const actors::admission::pending_request& admitted,
                  uint64_t done) {
  cancelling_.emplace(done, admitted.command);
  caf::anon_send(
    node_.tenant_group_of(admitted.group),
    actors::cancel_request{admitted.command, {self_.lock(), done}});
}

bool edge::is_cancelling(const domain::command& command) const {
  return std::any_of(cancelling_.begin(), cancelling_.end(), [&](auto& entry) {
    return entry.second.get() == &command;
  });
}

void edge::reject(actors::admission::pending_request& admitted,
                  const error& failure) {
  auto request = static_cast<client_request&>(admitted).request;
  open_.erase(request);
  host_->answered(request, failure);
}

bool edge::has_leader(uint32_t group) const {
  return node_.status(group).leader.load() != 0;
}

} // namespace queen::sim
