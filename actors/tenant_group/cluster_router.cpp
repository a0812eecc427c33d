#include "actors/consumer_group/lease_release.hpp"
#include "actors/domain/operations.hpp"
#include "actors/replication/peer/peer_links.hpp"
#include "actors/tenant_group/inflight_requests.hpp"
#include "actors/tenant_group/large_requests.hpp"
#include "actors/tenant_group/peer_requests.hpp"
#include "actors/tenant_group/request_router.hpp"
#include "actors/tenant_group/resend_backoff.hpp"

#include <caf/send.hpp>

#include <chrono>

namespace queen::actors {

namespace {

constexpr auto leader_poll_interval = std::chrono::milliseconds(100);

error below_serving_level() {
  return {errc::no_leader,
          "this node has not served since it started; /health says why"};
}

/// The raise to the serving level, or the removal of a member that blocks it.
bool leads_to_serving_level(const domain::command& command) {
  const auto* raise = std::get_if<domain::raise_format>(&command);
  return raise ? raise->level == serving_level
               : std::holds_alternative<domain::change_members>(command);
}

/// 0.11.0 cannot decode the mark, and serves every SDK.
std::shared_ptr<const domain::command>
without_sdk_mark(std::shared_ptr<const domain::command> command) {
  if (const auto* pop = domain::pop_of(*command); !pop || !pop->older_sdk)
    return command;
  auto copy = std::make_shared<domain::command>(*command);
  if (auto* pop = std::get_if<domain::pop>(copy.get()))
    pop->older_sdk = false;
  else if (auto& next = std::get<domain::commit_steps>(*copy).next)
    next->older_sdk = false;
  return copy;
}

class cluster_router final : public request_router {
public:
  cluster_router(tenant_group_actor::pointer self, context_ptr base,
                 leader_role& role);

  void submit(std::vector<request> requests) override;
  void cancel(const cancel_request& cancelled) override;
  void on_leader_changed(raft::node_id previous) override;
  bool has_waiting() const override { return inflight_->any_waiting(); }

  void handle(const peer_message_arrived& arrived) override;
  void handle(const peer_connected& peer) override;
  void handle(const peer_lost& peer) override;
  void handle(const resend_requests& message) override;

private:
  domain::uuid resend_id(raft::node_id origin, uint64_t number) const;
  void send_waiting();
  void forward_waiting(raft::node_id leader, int64_t now_us);
  void cancel_locally(const domain::command& command);
  const std::shared_ptr<peer_requests>& requests_of(raft::node_id node);
  /// `peer` has forwarded the request; 0: it is from this node's client.
  void execute(request received, raft::node_id peer = 0);
  void receive(raft::node_id from, const forwarded_request& message);
  void receive(raft::node_id from, const forwarded_response& message);
  void receive(raft::node_id from, const forwarded_cancel& message);

  tenant_group_actor::pointer self_;
  context_ptr base_;
  leader_role& role_;
  std::shared_ptr<inflight_requests> inflight_;
  std::map<raft::node_id, std::shared_ptr<peer_requests>> peers_;
  resend_backoff backoff_;
  large_requests large_;
  bool poll_scheduled_ = false, resend_scheduled_ = false;
};

cluster_router::cluster_router(tenant_group_actor::pointer self,
                               context_ptr base, leader_role& role)
  : self_(self), base_(std::move(base)), role_(role),
    inflight_(std::make_shared<inflight_requests>(
      base_->env->random() >> 1,
      [tenant_group = tenant_group_actor{self}](bool immediately) {
        caf::anon_send(tenant_group, resend_requests{!immediately});
      })) {}

// Each start of a node numbers its requests from a random value.
domain::uuid cluster_router::resend_id(raft::node_id origin,
                                       uint64_t number) const {
  domain::uuid id;
  for (size_t i = 0; i < 8; ++i) {
    id.bytes[i] = static_cast<uint8_t>(uint64_t{origin} >> (8 * i));
    id.bytes[8 + i] =
      static_cast<uint8_t>(attempt_number::request_of(number) >> (8 * i));
  }
  return id;
}

void cluster_router::execute(request received, raft::node_id peer) {
  if (large_.admit(received, peer, *base_->store))
    role_.execute(std::move(received), peer);
}

// -- requests of this node's clients ------------------------------------------

void cluster_router::submit(std::vector<request> requests) {
  const auto now_us = base_->env->steady_us();
  for (auto& received : requests)
    inflight_->add(std::move(received), now_us);
  send_waiting();
}

void cluster_router::send_waiting() {
  const auto now_us = base_->env->steady_us();
  const auto leader = role_.leader();
  if (role_.current()) {
    for (auto& attempt : inflight_->send_waiting(base_->self, now_us))
      execute({std::move(attempt.command),
               {inflight_, attempt.number},
               attempt.is_retry,
               attempt.call_attempt != 0
                 ? attempt.call_id
                 : resend_id(base_->self, attempt.number),
               attempt.call_attempt});
  } else if (leader != 0 && leader != base_->self) {
    forward_waiting(leader, now_us);
  } else if (now_us - role_.leaderless_since_us() >=
             base_->limits.leader_wait_us) {
    inflight_->reject_waiting(no_leader_error());
  } else if (inflight_->any_waiting() &&
             !std::exchange(poll_scheduled_, true)) {
    self_->delayed_send(self_, leader_poll_interval, resend_requests{});
  }
}

void cluster_router::forward_waiting(raft::node_id leader, int64_t now_us) {
  auto link = base_->links->to(leader);
  if (!link)
    return;
  // A leader of an earlier release also serves below the serving level.
  const bool is_older_leader =
    base_->level() < newest_level && base_->formats &&
    base_->formats->last_announced_level(leader) < newest_level;
  if (is_older_leader && base_->level() < serving_level)
    inflight_->reject_waiting(below_serving_level(), &leads_to_serving_level);
  for (auto& attempt : inflight_->send_waiting(leader, now_us)) {
    if (is_older_leader)
      attempt.command = without_sdk_mark(std::move(attempt.command));
    self_->send(
      link, post{{base_->group,
                  forwarded_request{attempt.number, attempt.is_retry,
                                    std::move(attempt.command), attempt.call_id,
                                    attempt.call_attempt}}});
  }
}

void cluster_router::handle(const resend_requests& message) {
  if (!message.later) {
    poll_scheduled_ = resend_scheduled_ = false;
    role_.release_overdue();
    inflight_->resume();
    send_waiting();
  } else if (!std::exchange(resend_scheduled_, true)) {
    const std::chrono::microseconds pause{
      backoff_.pause_us(base_->env->steady_us())};
    self_->delayed_send(self_, pause, resend_requests{});
  }
}

// Requests that this node was executing come back as `retry`, or get their
// reply from the log.
void cluster_router::on_leader_changed(raft::node_id previous) {
  backoff_ = {};
  inflight_->resume();
  if (previous != 0 && previous != role_.leader())
    inflight_->on_leader_lost();
  if (previous != 0 && previous != base_->self && previous != role_.leader())
    inflight_->recall_from(previous);
  send_waiting();
}

void cluster_router::handle(const peer_connected& peer) {
  inflight_->recall_from(peer.with);
  send_waiting();
}

// -- cancellation -------------------------------------------------------------

void cluster_router::cancel(const cancel_request& cancelled) {
  auto location = inflight_->cancel(cancelled.command.get(), cancelled.done);
  if (!location) {
    // The request has its reply, but the client never received it.
    if (auto pop = as_leasing_pop(*cancelled.command))
      inflight_->add(
        {make_lease_release(pop->tenant, pop->request_id), cancelled.done},
        base_->env->steady_us());
    return send_waiting();
  }
  auto [node, number] = *location;
  if (node == base_->self)
    cancel_locally(*cancelled.command);
  else if (node == 0)
    send_waiting();
  else if (auto link = base_->links->to(node))
    self_->send(link, post{{base_->group, forwarded_cancel{number}}});
}

void cluster_router::cancel_locally(const domain::command& command) {
  auto leader = role_.current();
  if (!leader)
    return;
  leader->cancel_query(command);
  if (auto pop = domain::pop_of(command))
    leader->cancel(*pop, {});
}

// -- requests of other nodes' clients -----------------------------------------

const std::shared_ptr<peer_requests>&
cluster_router::requests_of(raft::node_id node) {
  auto& requests = peers_[node];
  if (requests)
    return requests;
  auto release = [tenant_group = tenant_group_actor{self_}](
                   auto command, domain::reply_to done, uint64_t epoch) {
    if (epoch == 0)
      return caf::anon_send(
        tenant_group, cancel_request{std::move(command), std::move(done)});
    const auto& pop = *as_leasing_pop(*command);
    actors::submit batch;
    batch.epoch = epoch;
    batch.requests.push_back(
      {make_lease_release(pop.tenant, pop.request_id), std::move(done)});
    caf::anon_send(tenant_group, std::move(batch));
  };
  requests = std::make_shared<peer_requests>(
    base_->group, [links = base_->links, node] { return links->to(node); },
    std::move(release));
  return requests;
}

void cluster_router::handle(const peer_message_arrived& arrived) {
  std::visit([&](auto& message) { receive(arrived.from, message); },
             arrived.message);
}

void cluster_router::receive(raft::node_id from,
                             const forwarded_request& message) {
  const auto& requests = requests_of(from);
  const auto number = message.request_id;
  if (!message.command)
    requests->reject(number,
                     {errc::cluster_version,
                      "the leader runs an older version that does not know "
                      "this request"});
  else if (!role_.current())
    requests->reject(number, no_leader_error());
  else if (requests->begin(number, message.command, role_.current()->epoch()))
    execute(
      {message.command,
       {requests, number},
       message.is_retry,
       message.call_attempt != 0 ? message.call_id : resend_id(from, number),
       message.call_attempt},
      from);
  else if (is_lease_release(*message.command))
    receive(from, forwarded_cancel{number}); // the pop is still running here
}

void cluster_router::receive(raft::node_id, const forwarded_response& message) {
  inflight_->deliver(message.request_id, message.reply);
}

void cluster_router::receive(raft::node_id from,
                             const forwarded_cancel& message) {
  if (auto command = requests_of(from)->cancel(message.request_id))
    cancel_locally(*command);
}

// The peer resends over the next connection whatever still has a client.
void cluster_router::handle(const peer_lost& peer) {
  if (auto found = peers_.find(peer.with); found != peers_.end())
    for (auto& command : found->second->disconnected())
      cancel_locally(*command);
}

} // namespace

std::unique_ptr<request_router>
make_cluster_router(tenant_group_actor::pointer self, context_ptr base,
                    leader_role& role) {
  return std::make_unique<cluster_router>(self, std::move(base), role);
}

} // namespace queen::actors
