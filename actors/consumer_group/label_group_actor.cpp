#include "actors/consumer_group/label_group_actor.hpp"

#include "actors/consumer_group/label_group_state.hpp"
#include "actors/consumer_group/lease_release.hpp"
#include "actors/consumer_group/wakeup_timer.hpp"
#include "actors/protocol/residency.hpp"
#include "actors/runtime/inspection.hpp"

#include <caf/send.hpp>

#include <chrono>

namespace queen::actors {

namespace {

class label_group_impl {
public:
  label_group_impl(label_group_actor::pointer self, context_ptr context,
                   label_router tenant_group, label_group_identity identity)
    : self_(self), context_(std::move(context)),
      tenant_group_(std::move(tenant_group)), identity_(std::move(identity)) {}

  void start();
  template <class Message>
  void receive(Message& message) {
    residency_.receive(message);
    handle(message);
  }
  actor_status inspect(bool detailed) const;
  void rest() { residency_.offer(self_); }

private:
  struct open_pop {
    serve_pop request;
    domain::queue_id queue = 0; // the queue that is serving it; 0: none
    bool cancelled = false;     // the client has disconnected
  };

  void handle(serve_pop& pop);
  void handle(const cancel_pop& cancellation);
  void handle(const queue_status& status);
  void handle(const pop_finished& message);
  void handle(const queue_labelled& queue);
  void handle(const queues_listed& listed);
  void handle(const applied& subscription);
  void handle(const subscription_changed& event);
  void handle(const wake& alarm);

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
  wakeup_timer wakeup_;
  residency residency_{context_, identity_.binding};
};

void label_group_impl::start() {
  if (identity_.group != domain::queue_mode_group)
    stored_subscription_ =
      stored_subscription(*context_->store, identity_.tenant,
                          name_of(identity_.selector), identity_.group);
  subscribed_ =
    identity_.group == domain::queue_mode_group || stored_subscription_;
  list(std::nullopt);
}

void label_group_impl::list(std::optional<std::string> after) {
  self_->send(tenant_group_, list_labelled{context_->epoch, identity_.tenant,
                                           identity_.selector, identity_.group,
                                           std::move(after)});
}

void label_group_impl::handle(const queues_listed& listed) {
  const auto& page = listed.page;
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

void label_group_impl::handle(const queue_labelled& queue) {
  if (queue.matches)
    state_.add(queue.queue);
  else
    state_.remove(queue.queue);
  run_actions();
}

// -- pops ---------------------------------------------------------------------

void label_group_impl::handle(serve_pop& pop) {
  residency_.used();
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

void label_group_impl::handle(const applied& subscription) {
  const bool accepted = subscription.items.front().entry != nullptr;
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
void label_group_impl::handle(const subscription_changed& event) {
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

void label_group_impl::handle(const cancel_pop& cancellation) {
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

void label_group_impl::handle(const pop_finished& message) {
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

void label_group_impl::handle(const queue_status& status) {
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
  if (at == 0 && idle())
    at = residency_.expires_at();
  if (wakeup_.arm(at, context_->now()))
    wake_at(self_, *context_, at);
}

void label_group_impl::handle(const wake& alarm) {
  wakeup_.fired(alarm.at);
  if (idle() && residency_.has_expired()) {
    rest();
    residency_.used(); // if refused, offer again after another idle period
  }
  run_actions();
}

actor_status label_group_impl::inspect(bool detailed) const {
  actor_status out{!idle(), residency_.last_used()};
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
    handler_of<serve_pop>(impl),
    handler_of<cancel_pop>(impl),
    handler_of<const queue_status>(impl),
    handler_of<const pop_finished>(impl),
    handler_of<queue_labelled>(impl),
    handler_of<queues_listed>(impl),
    handler_of<const applied>(impl),
    handler_of<subscription_changed>(impl),
    handler_of<const wake>(impl),
    [self](const passivate&) { self->quit(); },
  };
}

} // namespace queen::actors
