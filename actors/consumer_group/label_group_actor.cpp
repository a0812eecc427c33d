#include "actors/consumer_group/label_group_actor.hpp"

#include "actors/consumer_group/label_group_state.hpp"
#include "actors/consumer_group/lease_release.hpp"
#include "actors/runtime/inspection.hpp"

#include <caf/send.hpp>

#include <chrono>

namespace queen::actors {

using domain::time_us;

namespace {

class label_group_impl {
public:
  label_group_impl(label_group_actor::pointer self, context_ptr context,
                   label_router tenant_group, label_group_identity identity)
    : self_(self), context_(std::move(context)),
      tenant_group_(std::move(tenant_group)), identity_(std::move(identity)) {}

  void start();
  void serve(serve_pop pop);
  void cancel(const cancel_pop& cancellation);
  void on_queue_status(const queue_status& status);
  void on_pop_finished(const pop_finished& message);
  void on_queue_labelled(const queue_labelled& queue);
  void on_queues_listed(const labelled_queues& page);
  void on_subscribed(bool accepted);
  void
  on_subscription_changed(const queen::actors::subscription_changed& event);
  void wake(time_us scheduled_at);
  void count_message() { ++messages_received_; }
  actor_status inspect(bool detailed) const;
  void rest() {
    self_->send(tenant_group_, offer_passivation{context_->epoch, identity_.key,
                                                 messages_received_});
  }

private:
  struct open_pop {
    serve_pop request;
    domain::queue_id queue = 0; // the queue that is serving it; 0: none
    bool cancelled = false;     // the client has disconnected
  };

  bool idle() const { return state_.idle() && before_subscription_.empty(); }
  void list(std::optional<std::string> after);
  void all_listed();
  void subscribe(const domain::pop& first);
  void store(domain::group_record subscription, applied_listener creator);
  void open(serve_pop pop);
  void run_actions();
  void send_to_queue(domain::queue_id queue,
                     std::variant<serve_pop, cancel_pop, watch_queue> message);
  void send_empty_reply(ticket_id ticket);
  void schedule_wakeup();

  label_group_actor::pointer self_;
  context_ptr context_;
  label_router tenant_group_;
  label_group_identity identity_;
  label_group_state state_;
  bool subscribed_ = false, subscribing_ = false;
  std::optional<domain::group_record>
    stored_subscription_; // as read when the actor was loaded
  std::vector<serve_pop> before_subscription_;
  std::map<ticket_id, open_pop> pops_;
  std::map<domain::uuid, ticket_id> by_request_;
  ticket_id last_ticket_ = 0;
  time_us wakeup_at_ = 0;
  time_us last_used_ = 0;
  uint64_t messages_received_ = 0;
};

void label_group_impl::start() {
  if (identity_.group != domain::queue_mode_group)
    stored_subscription_ =
      stored_subscription(*context_->store, identity_.tenant,
                          name_of(identity_.selector), identity_.group);
  subscribed_ =
    identity_.group == domain::queue_mode_group || stored_subscription_;
  last_used_ = context_->now();
  list(std::nullopt);
}

void label_group_impl::list(std::optional<std::string> after) {
  self_->send(tenant_group_, list_labelled{context_->epoch, identity_.tenant,
                                           identity_.selector, identity_.group,
                                           std::move(after)});
}

void label_group_impl::on_queues_listed(const labelled_queues& page) {
  for (auto queue : page.queues)
    state_.add(queue);
  if (page.done)
    all_listed();
  else
    list(page.last);
  run_actions();
}

void label_group_impl::all_listed() {
  state_.mark_listed();
  // A subscription that matches no queue may be about to be collected, so it is
  // written again: see unused_subscriptions.
  if (stored_subscription_ && state_.queues() == 0)
    store(*stored_subscription_, {});
  stored_subscription_.reset();
}

void label_group_impl::on_queue_labelled(const queue_labelled& queue) {
  if (queue.matches)
    state_.add(queue.queue);
  else
    state_.remove(queue.queue);
  run_actions();
}

// -- pops ---------------------------------------------------------------------

void label_group_impl::serve(serve_pop pop) {
  last_used_ = context_->now();
  if (subscribed_)
    return open(std::move(pop));
  if (!std::exchange(subscribing_, true))
    subscribe(*pop.command);
  before_subscription_.push_back(std::move(pop));
}

// One subscription covers all queues that match now or later.
void label_group_impl::subscribe(const domain::pop& first) {
  store(first_subscription(first, name_of(identity_.selector), context_->now()),
        self_);
}

void label_group_impl::store(domain::group_record subscription,
                             applied_listener creator) {
  self_->send(tenant_group_,
              propose_subscription{context_->epoch,
                                   {identity_.tenant, std::move(subscription)},
                                   std::move(creator)});
}

void label_group_impl::on_subscribed(bool accepted) {
  subscribed_ = accepted;
  subscribing_ = false;
  for (auto& pop : std::exchange(before_subscription_, {})) {
    if (accepted)
      open(std::move(pop));
    else
      pop.client(too_many_groups(context_->limits.groups_per_queue_max));
  }
  schedule_wakeup();
}

// After the subscription is deleted, the oldest waiting pop creates a new one.
void label_group_impl::on_subscription_changed(
  const queen::actors::subscription_changed& event) {
  if (event.subscription || subscribing_ ||
      identity_.group == domain::queue_mode_group)
    return;
  subscribed_ = false;
  if (pops_.empty())
    return;
  subscribing_ = true;
  subscribe(*pops_.begin()->second.request.command);
}

void label_group_impl::open(serve_pop pop) {
  auto ticket = ++last_ticket_;
  by_request_[pop.command->request_id] = ticket;
  state_.open(ticket, pop.command->wait, pop.deadline);
  pops_[ticket].request = std::move(pop);
  run_actions();
}

void label_group_impl::send_empty_reply(ticket_id ticket) {
  auto pop = pops_.find(ticket);
  pop->second.request.client(domain::pop_reply{{}, {}, identity_.group});
  by_request_.erase(pop->second.request.command->request_id);
  pops_.erase(pop);
}

void label_group_impl::cancel(const cancel_pop& cancellation) {
  auto early = std::find_if(before_subscription_.begin(),
                            before_subscription_.end(), [&](auto& pop_request) {
                              return pop_request.command->request_id ==
                                     cancellation.request_id;
                            });
  if (early != before_subscription_.end()) {
    early->client(domain::pop_reply{{}, {}, identity_.group});
    cancellation.done(domain::pop_reply{});
    before_subscription_.erase(early);
    return;
  }
  auto entry = by_request_.find(cancellation.request_id);
  if (entry == by_request_.end()) {
    if (cancellation.done)
      self_->send(
        tenant_group_,
        submit{{{make_lease_release(identity_.tenant, cancellation.request_id),
                 cancellation.done, false}},
               context_->epoch});
    return;
  }
  auto& pop = pops_.at(entry->second);
  if (pop.queue == 0) {
    state_.close(entry->second);
    send_empty_reply(entry->second);
    cancellation.done(domain::pop_reply{});
    return;
  }
  pop.cancelled = true;
  send_to_queue(pop.queue, cancellation);
}

void label_group_impl::on_pop_finished(const pop_finished& message) {
  auto entry = by_request_.find(message.request_id);
  if (entry == by_request_.end())
    return;
  auto ticket = entry->second;
  auto& pop = pops_.at(ticket);
  pop.queue = 0;
  if (message.served) {
    state_.close(ticket);
    pops_.erase(ticket);
    by_request_.erase(entry);
  } else if (pop.cancelled) {
    state_.close(ticket);
    send_empty_reply(ticket);
  } else {
    state_.requeue(ticket);
  }
  run_actions();
}

// -- queues -------------------------------------------------------------------

void label_group_impl::send_to_queue(
  domain::queue_id queue,
  std::variant<serve_pop, cancel_pop, watch_queue> message) {
  self_->send(tenant_group_,
              route_to_queue{context_->epoch, queue, identity_.group,
                             std::move(message), self_});
}

void label_group_impl::on_queue_status(const queue_status& status) {
  state_.update(status);
  run_actions();
}

void label_group_impl::run_actions() {
  for (auto& action : state_.next(context_->now())) {
    if (auto queue = std::get_if<request_queue_status>(&action)) {
      send_to_queue(queue->queue, watch_queue{self_});
    } else if (auto attempt = std::get_if<try_queue>(&action)) {
      auto& pop = pops_.at(attempt->ticket);
      pop.queue = attempt->queue;
      auto request = pop.request;
      request.label_group = self_;
      send_to_queue(attempt->queue, std::move(request));
      send_to_queue(attempt->queue, watch_queue{self_});
    } else {
      send_empty_reply(std::get<finish_empty_pop>(action).ticket);
    }
  }
  schedule_wakeup();
}

// -- time ---------------------------------------------------------------------

void label_group_impl::schedule_wakeup() {
  auto at = state_.next_wakeup();
  auto now = context_->now();
  if (at == 0 && state_.idle() && before_subscription_.empty())
    at = last_used_ + context_->limits.idle_unload_us;
  if (at == 0 || (wakeup_at_ > now && wakeup_at_ <= at))
    return;
  wakeup_at_ = at;
  wake_at(self_, *context_, at);
}

void label_group_impl::wake(time_us scheduled_at) {
  if (scheduled_at == wakeup_at_)
    wakeup_at_ = 0; // the wakeup may be early: see wake_at
  auto now = context_->now();
  if (idle() && now - last_used_ >= context_->limits.idle_unload_us) {
    rest();
    last_used_ = now; // if refused, offer again after another idle period
  }
  run_actions();
}

actor_status label_group_impl::inspect(bool detailed) const {
  actor_status out{!idle(), last_used_};
  if (detailed)
    out.state.text("namespace", identity_.selector.name_space)
      .text("task", identity_.selector.task)
      .text("consumerGroup", identity_.group)
      .number("queues", state_.queues())
      .number("pops", pops_.size());
  return out;
}

} // namespace

label_group_actor::behavior_type label_group(label_group_actor::pointer self,
                                             context_ptr context,
                                             label_router tenant_group,
                                             label_group_identity identity) {
  auto impl = std::make_shared<label_group_impl>(
    self, std::move(context), std::move(tenant_group), std::move(identity));
  impl->start();
  enable_inspection(self, impl.get());
  return {
    [impl](serve_pop& pop) {
      impl->count_message();
      impl->serve(std::move(pop));
    },
    [impl](const cancel_pop& cancellation) {
      impl->count_message();
      impl->cancel(cancellation);
    },
    [impl](const queue_status& status) { impl->on_queue_status(status); },
    [impl](const pop_finished& message) { impl->on_pop_finished(message); },
    [impl](const queue_labelled& queue) {
      impl->count_message();
      impl->on_queue_labelled(queue);
    },
    [impl](const labelled_queues& page) {
      impl->count_message();
      impl->on_queues_listed(page);
    },
    [impl](const applied& notification) {
      impl->on_subscribed(notification.items.front().entry != nullptr);
    },
    [impl](const queen::actors::subscription_changed& event) {
      impl->count_message();
      impl->on_subscription_changed(event);
    },
    [impl](const wake& alarm) { impl->wake(alarm.at); },
    [self](const passivate&) { self->quit(); },
  };
}

} // namespace queen::actors
