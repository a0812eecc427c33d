#include "actors/consumer_group/consumer_group_actor.hpp"

#include "actors/consumer_group/flow_binding.hpp"
#include "actors/consumer_group/label_watchers.hpp"
#include "actors/consumer_group/pop_server.hpp"
#include "actors/consumer_group/wakeup_timer.hpp"
#include "actors/domain/feature_levels.hpp"
#include "actors/protocol/own_entries.hpp"
#include "actors/protocol/residency.hpp"
#include "actors/runtime/inspection.hpp"

#include <chrono>

namespace queen::actors {

namespace {

// The sequence number of the entry that stores the subscription.
constexpr sequence_number subscription_sequence = own_sequence_base;

// The time of a wakeup that retries busy leases under a manual clock, which may
// never reach the end of their short delay.
constexpr domain::time_us retry_busy_leases = -1;

class consumer_group_impl : public direct_receiver {
public:
  consumer_group_impl(consumer_group_actor::pointer self, context_ptr context,
                      claim_router tenant_group,
                      consumer_group_identity identity);

  using direct_receiver::take;
  void take(serve_pop& pop) override { receive(pop); }
  void take(claim_reply& reply) override { receive(reply); }
  void take(const applied& notification) override { receive(notification); }

  template <class Message>
  void receive(Message& message) {
    residency_.receive(message);
    handle(message);
  }
  actor_status inspect(bool detailed) const;
  void rest() {
    if (flow_.can_unload())
      residency_.offer(self_);
  }

private:
  void handle(serve_pop& pop);
  void handle(const cancel_pop& cancellation);
  void handle(claim_reply& reply);
  void handle(const planned_append& append);
  void handle(const applied& notification);
  void handle(const watch_queue& request);
  void handle(const queue_created& event);
  void handle(const queue_configured& event);
  void handle(const subscription_changed& event);
  void handle(const flow_changing& event);
  void handle(report_flow& request);
  void handle(const continue_scan& scan);
  void handle(const wake& alarm);
  void handle(const passivate&);

  bool idle() const { return pops_.idle() && before_subscription_.empty(); }
  bool has_lossless_groups() const {
    return context_->level() >= feature::lossless_groups;
  }
  bool guards_job_queue() const {
    return identity_.queue_id != 0 && identity_.options.unordered &&
           has_lossless_groups();
  }
  void begin_use();
  void store_subscription(subscription_tracker::write effect);
  void subscribe(const domain::pop& first);
  void on_subscribed(const applied_entry* entry);
  void register_queue();
  void on_queue_deleted();
  void on_entry(const applied_entry& entry);
  void run_actions();
  void publish_waiting(bool waiting);

  consumer_group_actor::pointer self_;
  context_ptr context_;
  claim_router tenant_group_;
  consumer_group_identity identity_;
  residency residency_{context_, identity_.binding};
  progress_reader stored_{*context_->store, identity_.group};
  subscription_tracker subscription_{*context_->store, identity_.tenant,
                                     identity_.queue, identity_.group};
  consumer_group_state state_{context_->limits.candidates_max};
  flow_binding flow_{*context_,
                     stored_,
                     state_,
                     {identity_.tenant, identity_.queue, identity_.group}};
  candidate_loader candidates_{*context_, identity_, subscription_, stored_,
                               state_};
  std::vector<serve_pop> before_subscription_;
  // It comes through the tenant group, and may overtake the applier's
  // notification of the subscription.
  std::optional<subscription_changed> early_change_;
  pop_server pops_{{self_, *context_, tenant_group_, identity_, subscription_,
                    state_, candidates_}};
  label_watchers watchers_{self_, state_};
  wakeup_timer wakeup_;
  bool waits_ = false; // as published to the consumer directory
  bool busy_retry_pending_ = false;
};

consumer_group_impl::consumer_group_impl(consumer_group_actor::pointer self,
                                         context_ptr context,
                                         claim_router tenant_group,
                                         consumer_group_identity identity)
  : direct_receiver(
      context->lanes.of(lane_role::consumer_groups, context->group)
        .dispatch_table,
      self),
    self_(self), context_(std::move(context)),
    tenant_group_(std::move(tenant_group)), identity_(std::move(identity)) {
  // Registered first, read afterwards: see consumer_directory.
  register_queue();
  if (identity_.queue_id == 0)
    state_.forget_all();
  subscription_.ignore_rows_of(identity_.deleted_queue_id,
                               has_lossless_groups());
  state_.pause(subscription_.default_group_paused());
}

// Ends every handler that has changed the state.
void consumer_group_impl::run_actions() {
  pops_.run();
  flow_.publish();
  publish_waiting(identity_.queue_id != 0 && state_.waits());
  watchers_.notify(identity_.queue_id);
  auto at = state_.next_wakeup();
  if (at == 0 && !pops_.has_pops() && before_subscription_.empty())
    at = residency_.expires_at();
  if (wakeup_.arm(at, context_->now()))
    wake_at(self_, *context_, at);
}

void consumer_group_impl::publish_waiting(bool waiting) {
  if (std::exchange(waits_, waiting) != waiting)
    context_->consumers->set_waiting(identity_.queue_id, self_, waiting);
}

// -- pops ---------------------------------------------------------------------

void consumer_group_impl::handle(serve_pop& pop) {
  begin_use();
  flow_.load();
  if (guards_job_queue())
    if (const auto admitted = subscription_.admit(*pop.command); !admitted) {
      pops_.refuse(pop, admitted.reason());
      return run_actions();
    }
  if (subscription_.ready()) {
    pops_.open(std::move(pop));
    return run_actions();
  }
  if (!subscription_.creating())
    subscribe(*pop.command);
  before_subscription_.push_back(std::move(pop));
}

void consumer_group_impl::handle(const cancel_pop& cancellation) {
  const auto early = std::find_if(
    before_subscription_.begin(), before_subscription_.end(), [&](auto& pop) {
      return pop.command->request_id == cancellation.request_id;
    });
  if (early == before_subscription_.end()) {
    pops_.cancel(cancellation);
    return run_actions();
  }
  pops_.send_empty_reply(*early);
  cancellation.done(domain::pop_reply{});
  before_subscription_.erase(early);
}

void consumer_group_impl::handle(claim_reply& reply) {
  if (!pops_.on_claim_reply(reply))
    return;
  if (pops_.take_found_busy() && context_->env->manual() &&
      !std::exchange(busy_retry_pending_, true))
    self_->delayed_send(self_, std::chrono::milliseconds{1},
                        wake{retry_busy_leases});
  run_actions();
}

void consumer_group_impl::handle(const planned_append& append) {
  // The queue may have been recreated since.
  if (append.queue != identity_.queue_id)
    return;
  flow_.on_planned(append);
  pops_.on_planned_append(append);
  run_actions();
}

void consumer_group_impl::handle(const watch_queue& request) {
  begin_use();
  flow_.load();
  watchers_.add(request.listener);
  run_actions();
}

void consumer_group_impl::handle(const continue_scan& scan) {
  if (scan.for_flow)
    flow_.scan_slice([this](auto& progress) { candidates_.add(progress); });
  else
    candidates_.scan_slice();
  run_actions();
}

// -- applied entries ----------------------------------------------------------

void consumer_group_impl::handle(const applied& notification) {
  for (const auto& item : notification.items) {
    if (item.sequence == subscription_sequence)
      on_subscribed(item.entry.get());
    else if (item.sequence == foreign_sequence)
      on_entry(*item.entry);
    else
      pops_.on_applied(item.sequence);
  }
  run_actions();
}

void consumer_group_impl::on_entry(const applied_entry& entry) {
  candidates_.on_entry(entry);
  for (const auto& created : entry.partitions)
    flow_.on_created(created.partition);
  for (const auto& change : entry.flows)
    if (change.queue == identity_.queue_id && change.group == identity_.group)
      flow_.on_changed(change.policy, pops_.busy());
  for (const auto id : entry.erased_queues)
    if (id == identity_.queue_id)
      on_queue_deleted();
}

// -- the subscription ---------------------------------------------------------

// Starts the handler of every client request.
void consumer_group_impl::begin_use() {
  residency_.used();
  if (!subscription_.needs_load())
    return;
  if (auto effect =
        subscription_.load(identity_.queue_labels, identity_.queue_id != 0))
    self_->send(tenant_group_,
                propose_subscription{
                  context_->epoch, std::move(*effect), {}, identity_.queue_id});
  const auto& current = subscription_.current();
  state_.pause(current && current->paused);
}

void consumer_group_impl::store_subscription(
  subscription_tracker::write effect) {
  if (effect)
    self_->send(tenant_group_,
                propose_subscription{context_->epoch, std::move(*effect)});
}

void consumer_group_impl::subscribe(const domain::pop& first) {
  self_->send(tenant_group_,
              propose_subscription{
                .epoch = context_->epoch,
                .effect = subscription_.create(first, context_->now()),
                .creator = self_,
                .must_be_first = guards_job_queue() && !states_start(first)});
}

void consumer_group_impl::on_subscribed(const applied_entry* entry) {
  const auto change = std::exchange(early_change_, std::nullopt);
  if (!entry) {
    subscription_.rejected();
    auto refused = std::exchange(before_subscription_, {});
    // The group that came first has been stored by now.
    const bool lost_race = guards_job_queue() && !refused.empty() &&
                           !subscription_.admit(*refused.front().command);
    for (auto& pop : refused) {
      if (lost_race)
        handle(pop);
      else if (pop.label_group)
        pops_.send_empty_reply(pop);
      else
        pop.client(too_many_groups(context_->limits.groups_per_queue_max));
    }
    return;
  }
  for (const auto& stored : entry->groups)
    subscription_.on_stored(stored.group);
  subscription_.created(entry->index);
  // A policy makes it collect candidates before it knows where it starts.
  if (state_.flow())
    state_.partitions().rescan();
  for (auto& pop : std::exchange(before_subscription_, {})) {
    pops_.open(std::move(pop));
    run_actions();
  }
  if (change && change->index > entry->index)
    handle(*change);
}

void consumer_group_impl::handle(const subscription_changed& event) {
  if (subscription_.creating())
    early_change_ = event;
  auto unchanged = subscription_.current();
  if (unchanged && event.subscription)
    unchanged->paused = event.subscription->paused;
  const bool only_pauses = identity_.group == domain::queue_mode_group ||
                           (unchanged && unchanged == event.subscription);
  state_.pause(event.subscription && event.subscription->paused);
  // A pop that outlives its group goes on claiming, which needs a start and a
  // filter.
  const auto* long_poll = pops_.oldest(true);
  store_subscription(subscription_.on_changed(
    event.subscription, event.index,
    long_poll ? long_poll : pops_.oldest(false), context_->now()));
  if (only_pauses)
    return run_actions();
  if (!subscription_.creating())
    state_.partitions().start_scan();
  // The group may now start before the delayed message that it waited for.
  state_.partitions().end_delays(context_->now());
  run_actions();
}

// -- the queue ----------------------------------------------------------------

void consumer_group_impl::register_queue() {
  flow_.set_queue(identity_.queue_id);
  if (identity_.queue_id != 0)
    context_->consumers->add(identity_.queue_id, self_, identity_.group);
}

void consumer_group_impl::handle(const queue_created& event) {
  identity_.queue_labels = event.queue_labels;
  if (identity_.queue_id == event.id)
    return;
  on_queue_deleted();
  identity_.queue_id = event.id;
  identity_.options = event.options;
  register_queue();
  flow_.load();
  // Its first messages may already have been applied.
  state_.partitions().start_scan();
  for (const auto& name : state_.pops().unknown_names())
    candidates_.resolve(name);
  run_actions();
}

// Waiting pops keep waiting, because the queue may be recreated.
void consumer_group_impl::on_queue_deleted() {
  if (identity_.queue_id == 0)
    return;
  context_->consumers->remove(identity_.queue_id, self_, identity_.group);
  publish_waiting(false);
  const bool keeps_groups = has_lossless_groups();
  subscription_.ignore_rows_of(identity_.queue_id, keeps_groups);
  identity_.queue_id = 0;
  flow_.set_queue(0);
  state_.forget_all();
  if (keeps_groups) {
    // The next queue of this name may have other labels.
    if (!pops_.has_pops())
      subscription_.drop_adopted();
    return;
  }
  state_.pause(false);
  store_subscription(
    subscription_.on_queue_deleted(pops_.oldest(true), context_->now()));
}

void consumer_group_impl::handle(const queue_configured& event) {
  const auto& options = event.options;
  const auto before = std::exchange(identity_.options, options);
  if (same_retry_delays(before, options) &&
      before.delivery_limit == options.delivery_limit &&
      before.delayed_processing == options.delayed_processing &&
      before.window_buffer == options.window_buffer)
    return;
  state_.partitions().end_delays(context_->now());
  run_actions();
}

// -- the flow policy ----------------------------------------------------------

void consumer_group_impl::handle(const flow_changing& event) {
  begin_use();
  flow_.load(event.current);
  run_actions();
}

void consumer_group_impl::handle(report_flow& request) {
  begin_use();
  flow_.load();
  flow_.add_report(std::move(request));
  run_actions();
}

// -- time and unloading -------------------------------------------------------

void consumer_group_impl::handle(const wake& alarm) {
  wakeup_.fired(alarm.at);
  if (alarm.at == retry_busy_leases) {
    busy_retry_pending_ = false;
    state_.partitions().end_delays(context_->now());
  }
  if (idle() && residency_.has_expired()) {
    rest();
    residency_.used(); // if refused, offer again after another idle period
  }
  run_actions();
}

void consumer_group_impl::handle(const passivate&) {
  context_->consumers->remove(identity_.queue_id, self_, identity_.group);
  watchers_.on_unload(identity_.queue_id);
  self_->quit();
}

actor_status consumer_group_impl::inspect(bool detailed) const {
  actor_status out{!idle() || !flow_.can_unload(), residency_.last_used()};
  if (!detailed)
    return out;
  out.state.text("queue", identity_.queue)
    .text("consumerGroup", identity_.group);
  if (const auto& current = subscription_.current())
    out.state.boolean("paused", current->paused)
      .text("where", current->where)
      .boolean("conflation", current->conflation);
  pops_.show(out.state);
  out.state.number("partitionsReady", state_.candidates())
    .boolean("knowsAllPartitions", state_.scan_complete());
  return out;
}

} // namespace

consumer_group_actor::behavior_type
consumer_group(consumer_group_actor::pointer self, context_ptr context,
               claim_router tenant_group, consumer_group_identity identity) {
  const auto impl = std::make_shared<consumer_group_impl>(
    self, std::move(context), std::move(tenant_group), std::move(identity));
  enable_inspection(self, impl.get());
  return {
    handler_of<const applied>(impl),
    handler_of<claim_reply>(impl),
    handler_of<const planned_append>(impl),
    handler_of<serve_pop>(impl),
    handler_of<cancel_pop>(impl),
    handler_of<watch_queue>(impl),
    handler_of<queue_created>(impl),
    handler_of<subscription_changed>(impl),
    handler_of<queue_configured>(impl),
    handler_of<const wake>(impl),
    handler_of<const continue_scan>(impl),
    handler_of<flow_changing>(impl),
    handler_of<report_flow>(impl),
    handler_of<const passivate>(impl),
  };
}

} // namespace queen::actors
