#include "actors/tenant_group/tenant_group_actor.hpp"

#include "actors/runtime/inspection.hpp"
#include "actors/tenant_group/registry_query.hpp"
#include "actors/tenant_group/request_router.hpp"

#include <deque>

namespace queen::actors {

namespace {

class tenant_group_impl {
public:
  tenant_group_impl(tenant_group_actor::pointer self, context_ptr base,
                    domain::time_us event_retention_us)
    : self_(self), base_(std::move(base)),
      role_(self, base_, event_retention_us),
      router_(base_->clustered() ? make_cluster_router(self, base_, role_)
                                 : make_standalone_router(self, role_)) {}

  request_router& router() { return *router_; }

  /// Drops the message if its leadership has ended.
  template <class Message>
  void to_sequencer(Message& message) {
    if (auto leader = role_.in_epoch(message.epoch))
      leader->handle(message);
  }

  void on_submit(submit& batch);
  void on_applied(const applied& notification);
  void on_leading(const leading& start);
  void on_following(const following& change);
  void on_down(const caf::down_msg& down);
  void on_sweep();
  void on_query(const registry_query& message);
  void stop();
  actor_status inspect(bool detailed) const;

private:
  void serve(const list_loaded& query) const;
  void serve(const find_loaded& query) const;
  void serve(const summarize_group& query) const;
  void serve(const list_recent& query) const {
    query.on_result(role_.recent());
  }

  tenant_group_actor::pointer self_;
  context_ptr base_;
  leader_role role_;
  std::unique_ptr<request_router> router_;
  std::deque<failed_actor> failures_; // newest first
  bool sweep_scheduled_ = false;
};

void tenant_group_impl::on_submit(submit& batch) {
  if (batch.epoch == 0)
    return router_->submit(std::move(batch.requests));
  if (auto leader = role_.in_epoch(batch.epoch))
    for (auto& internal : batch.requests)
      leader->submit(std::move(internal));
}

void tenant_group_impl::on_applied(const applied& notification) {
  if (auto leader = role_.current())
    leader->handle(notification);
}

// -- leadership and supervision -----------------------------------------------

void tenant_group_impl::on_leading(const leading& start) {
  if (role_.lead(start))
    router_->on_leader_changed(role_.leader());
  if (!sweep_scheduled_)
    on_sweep();
}

void tenant_group_impl::on_following(const following& change) {
  const auto previous = role_.leader();
  role_.follow(change);
  router_->on_leader_changed(previous);
}

void tenant_group_impl::on_sweep() {
  sweep_scheduled_ = role_.current() != nullptr;
  if (sweep_scheduled_)
    role_.current()->sweep();
}

void tenant_group_impl::on_down(const caf::down_msg& down) {
  auto leader = role_.current();
  if (!leader || down.reason == caf::exit_reason::normal ||
      down.reason == caf::exit_reason::user_shutdown)
    return;
  // A coordinator lost its last handle, as all do when a leadership ends. If it
  // belongs to the current one, its reservations are orphaned.
  if (down.reason == caf::exit_reason::unreachable) {
    if (leader->is_coordinator(down.source))
      role_.restart();
    return;
  }
  constexpr size_t failures_max = 10;
  base_->status->restarts.fetch_add(1);
  auto& failure = failures_.emplace_front(failed_actor{
    base_->env->wall_us(), leader->live_actors().name_of(down.source),
    describe_exit_reason(down.reason, self_->system())});
  base_->notice("group " + std::to_string(base_->group) + ": " + failure.actor +
                " failed, restarting the loaded actors of the Raft group: " +
                failure.reason);
  if (failures_.size() > failures_max)
    failures_.pop_back();
  role_.restart();
}

void tenant_group_impl::stop() {
  role_.resign();
  router_->stop();
  self_->quit(caf::exit_reason::user_shutdown);
}

// -- inspection ---------------------------------------------------------------

void tenant_group_impl::on_query(const registry_query& message) {
  std::visit([this](auto& query) { serve(query); }, message.query);
}

void tenant_group_impl::serve(const list_loaded& query) const {
  auto leader = role_.current();
  query.on_result(
    leader ? leader->live_actors().list(query.filter, query.from, query.limit)
           : loaded_page{});
}

void tenant_group_impl::serve(const find_loaded& query) const {
  auto leader = role_.current();
  query.on_result(leader ? leader->live_actors().find(query.id) : std::nullopt);
}

void tenant_group_impl::serve(const summarize_group& query) const {
  auto leader = role_.current();
  query.on_result(
    {leader != nullptr,
     leader ? leader->live_actors().count() : std::vector<size_t>{},
     base_->status->restarts.load(),
     {failures_.begin(), failures_.end()}});
}

actor_status tenant_group_impl::inspect(bool detailed) const {
  auto leader = role_.current();
  actor_status status;
  status.active =
    router_->has_waiting() || (leader && leader->waiting_commands() != 0);
  if (!detailed)
    return status;
  status.state.boolean("leads", leader != nullptr)
    .number("leader", role_.leader());
  if (!leader)
    return status;
  auto counts = leader->live_actors().count();
  std::vector<inspection_fields> kinds;
  for (size_t i = 0; i < counts.size(); ++i)
    kinds.emplace_back()
      .text("kind", std::string{loaded_actors::kinds[i]})
      .number("count", counts[i]);
  status.state.number("epoch", leader->epoch())
    .number("waitingCalls", leader->waiting_commands())
    .list("loaded", std::move(kinds));
  return status;
}

} // namespace

tenant_group_actor::behavior_type
tenant_group(tenant_group_actor::pointer self, context_ptr base,
             domain::time_us event_retention_us) {
  auto impl = std::make_shared<tenant_group_impl>(self, std::move(base),
                                                  event_retention_us);
  // Loaded actors are monitored, not linked: CAF searches a list of all links
  // whenever a linked actor exits.
  self->set_down_handler(
    [impl](const caf::down_msg& down) { impl->on_down(down); });
  enable_inspection(self, impl.get());
  // CAF tries the handlers in order, so the frequent ones come first.
  return {
    [impl](submit& batch) { impl->on_submit(batch); },
    [impl](route_claim& m) { impl->to_sequencer(m); },
    [impl](const keyed_request_finished& m) { impl->to_sequencer(m); },
    [impl](series_decided& m) { impl->to_sequencer(m); },
    [impl](const peer_message_arrived& m) { impl->router().handle(m); },
    [impl](const offer_passivation& m) { impl->to_sequencer(m); },
    [impl](store_fences& m) { impl->to_sequencer(m); },
    [impl](const resume& m) { impl->to_sequencer(m); },
    [impl](route_to_queue& m) { impl->to_sequencer(m); },
    [impl](const list_labelled& m) { impl->to_sequencer(m); },
    [impl](part_finished& m) { impl->to_sequencer(m); },
    [impl](const queue_creator_finished& m) { impl->to_sequencer(m); },
    [impl](propose_subscription& m) { impl->to_sequencer(m); },
    [impl](propose_cleanup& m) { impl->to_sequencer(m); },
    [impl](const pop_timed_out& m) { impl->to_sequencer(m); },
    [impl](const applied& m) { impl->on_applied(m); },
    [impl](const cancel_request& m) { impl->router().cancel(m); },
    [impl](const resend_requests& m) { impl->router().handle(m); },
    [impl](const peer_connected& m) { impl->router().handle(m); },
    [impl](const peer_lost& m) { impl->router().handle(m); },
    [impl](const leading& m) { impl->on_leading(m); },
    [impl](const following& m) { impl->on_following(m); },
    [impl](const registry_query& m) { impl->on_query(m); },
    [impl](const sweep&) { impl->on_sweep(); },
    [impl](const stop_group&) { impl->stop(); },
  };
}

} // namespace queen::actors
