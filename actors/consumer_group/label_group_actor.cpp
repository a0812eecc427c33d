#include "actors/consumer_group/label_group_actor.hpp"

#include "actors/consumer_group/give_back.hpp"
#include "actors/consumer_group/label_group_state.hpp"
#include "actors/group/look.hpp"

#include <caf/send.hpp>

#include <chrono>

namespace queen::actors {

using domain::time_us;

namespace {

class running_label_group {
public:
  running_label_group(label_group_actor::pointer self, context_ptr context,
                      label_door door, label_group_identity identity)
    : self_(self), context_(std::move(context)), door_(std::move(door)),
      me_(std::move(identity)) {}

  void start();
  void serve(serve_pop pop);
  void cancel(const cancel_pop& gone);
  void news(const queue_news& of);
  void over(const pop_over& what);
  void labelled(const queue_labelled& queue);
  void listed(const labelled_queues& some);
  void on_applied();
  void subscription_is(const queen::actors::subscription_is& news);
  void wake(time_us asked_at);
  void counted() { ++served_; }
  seen show(bool whole) const;
  void rest() {
    self_->send(door_, offer_passivation{context_->epoch, me_.key, served_});
  }

private:
  struct open_pop {
    serve_pop what;
    domain::queue_id at = 0; // the queue that is trying; 0: none
    bool gone = false;       // the client
  };

  bool idle() const { return state_.idle() && before_subscription_.empty(); }
  void list(std::optional<std::string> after);
  void all_listed();
  void subscribe(const domain::pop& first);
  void store(domain::group_record subscription,
             std::shared_ptr<const in_flight> waiting);
  void open(serve_pop pop);
  void pump();
  void ask(domain::queue_id queue,
           std::variant<serve_pop, cancel_pop, watch_queue> what);
  void answer_empty(ticket_id ticket);
  void arm();

  label_group_actor::pointer self_;
  context_ptr context_;
  label_door door_;
  label_group_identity me_;
  label_group_state state_;
  bool subscribed_ = false, subscribing_ = false;
  std::optional<domain::group_record> found_; // stored before this was loaded
  std::vector<serve_pop> before_subscription_;
  std::map<ticket_id, open_pop> pops_;
  std::map<domain::uuid, ticket_id> by_request_;
  ticket_id last_ticket_ = 0;
  time_us armed_at_ = 0;
  time_us last_used_ = 0;
  uint64_t served_ = 0;
};

void running_label_group::start() {
  if (me_.group != domain::queue_mode_group)
    found_ = stored_subscription(*context_->store, me_.tenant,
                                 name_of(me_.asked), me_.group);
  subscribed_ = me_.group == domain::queue_mode_group || found_;
  last_used_ = context_->now();
  list(std::nullopt);
}

void running_label_group::list(std::optional<std::string> after) {
  self_->send(door_, list_labelled{context_->epoch, me_.tenant, me_.asked,
                                   me_.group, std::move(after)});
}

void running_label_group::listed(const labelled_queues& some) {
  for (auto queue : some.queues)
    state_.add(queue);
  if (some.done)
    all_listed();
  else
    list(some.last);
  pump();
}

void running_label_group::all_listed() {
  state_.listed();
  // The subscription to labels that no queue has may be about to end: see
  // unused_subscriptions.
  if (found_ && state_.queues() == 0)
    store(*found_, nullptr);
  found_.reset();
}

void running_label_group::labelled(const queue_labelled& queue) {
  if (queue.has_them)
    state_.add(queue.queue);
  else
    state_.remove(queue.queue);
  pump();
}

// -- pops ---------------------------------------------------------------------

void running_label_group::serve(serve_pop pop) {
  last_used_ = context_->now();
  if (subscribed_)
    return open(std::move(pop));
  if (!std::exchange(subscribing_, true))
    subscribe(*pop.what);
  before_subscription_.push_back(std::move(pop));
}

// One for all queues that have the labels or get them later.
void running_label_group::subscribe(const domain::pop& first) {
  auto waiting = std::make_shared<in_flight>();
  waiting->listener = self_;
  store(first_subscription(first, name_of(me_.asked), context_->now()),
        std::move(waiting));
}

void running_label_group::store(domain::group_record subscription,
                                std::shared_ptr<const in_flight> waiting) {
  auto entry = std::make_shared<domain::log_entry>();
  entry->stamp = context_->now();
  entry->effects.push_back(
    domain::put_group{me_.tenant, std::move(subscription)});
  self_->send(context_->raft,
              propose{context_->epoch, std::move(entry), std::move(waiting)});
}

void running_label_group::on_applied() {
  subscribed_ = true;
  subscribing_ = false;
  for (auto& pop : std::exchange(before_subscription_, {}))
    open(std::move(pop));
}

// Whoever waits is the first of a new group.
void running_label_group::subscription_is(
  const queen::actors::subscription_is& news) {
  if (news.now || subscribing_ || me_.group == domain::queue_mode_group)
    return;
  subscribed_ = false;
  if (pops_.empty())
    return;
  subscribing_ = true;
  subscribe(*pops_.begin()->second.what.what);
}

void running_label_group::open(serve_pop pop) {
  auto ticket = ++last_ticket_;
  by_request_[pop.what->request_id] = ticket;
  state_.open(ticket, pop.what->wait, pop.deadline);
  pops_[ticket].what = std::move(pop);
  pump();
}

void running_label_group::answer_empty(ticket_id ticket) {
  auto pop = pops_.find(ticket);
  pop->second.what.client(domain::pop_reply{{}, {}, me_.group});
  by_request_.erase(pop->second.what.what->request_id);
  pops_.erase(pop);
}

void running_label_group::cancel(const cancel_pop& gone) {
  auto early = std::find_if(
    before_subscription_.begin(), before_subscription_.end(),
    [&](auto& p) { return p.what->request_id == gone.request_id; });
  if (early != before_subscription_.end()) {
    early->client(domain::pop_reply{{}, {}, me_.group});
    gone.done(domain::pop_reply{});
    before_subscription_.erase(early);
    return;
  }
  auto known = by_request_.find(gone.request_id);
  if (known == by_request_.end()) {
    if (gone.done)
      self_->send(door_, submit{{{give_back(me_.tenant, gone.request_id),
                                  gone.done, false}},
                                context_->epoch});
    return;
  }
  auto& pop = pops_.at(known->second);
  if (pop.at == 0) {
    state_.close(known->second);
    answer_empty(known->second);
    gone.done(domain::pop_reply{});
    return;
  }
  pop.gone = true;
  ask(pop.at, gone);
}

void running_label_group::over(const pop_over& what) {
  auto known = by_request_.find(what.request_id);
  if (known == by_request_.end())
    return;
  auto ticket = known->second;
  auto& pop = pops_.at(ticket);
  pop.at = 0;
  if (what.served) {
    state_.close(ticket);
    pops_.erase(ticket);
    by_request_.erase(known);
  } else if (pop.gone) {
    state_.close(ticket);
    answer_empty(ticket);
  } else {
    state_.came_back(ticket);
  }
  pump();
}

// -- queues -------------------------------------------------------------------

void running_label_group::ask(
  domain::queue_id queue,
  std::variant<serve_pop, cancel_pop, watch_queue> what) {
  self_->send(door_, ask_queue{context_->epoch, queue, me_.group,
                               std::move(what), self_});
}

void running_label_group::news(const queue_news& of) {
  state_.news(of);
  pump();
}

void running_label_group::pump() {
  for (auto& action : state_.next(context_->now())) {
    if (auto queue = std::get_if<ask_for_news>(&action)) {
      ask(queue->queue, watch_queue{self_});
    } else if (auto there = std::get_if<try_queue>(&action)) {
      auto& pop = pops_.at(there->ticket);
      pop.at = there->queue;
      auto what = pop.what;
      what.by_labels = self_;
      ask(there->queue, std::move(what));
      ask(there->queue, watch_queue{self_});
    } else {
      answer_empty(std::get<answer_nothing>(action).ticket);
    }
  }
  arm();
}

// -- time ---------------------------------------------------------------------

void running_label_group::arm() {
  auto at = state_.next_wakeup();
  auto now = context_->now();
  if (at == 0 && state_.idle() && before_subscription_.empty())
    at = last_used_ + context_->limits.idle_unload_us;
  if (at == 0 || (armed_at_ > now && armed_at_ <= at))
    return;
  armed_at_ = at;
  wake_at(self_, *context_, at);
}

void running_label_group::wake(time_us asked_at) {
  if (asked_at == armed_at_)
    armed_at_ = 0; // it may have come early: see wake_at
  auto now = context_->now();
  if (idle() && now - last_used_ >= context_->limits.idle_unload_us) {
    rest();
    last_used_ = now; // asked again an idle time later when it is refused
  }
  pump();
}

seen running_label_group::show(bool whole) const {
  seen out{!idle(), last_used_};
  if (whole)
    out.state.text("namespace", me_.asked.name_space)
      .text("task", me_.asked.task)
      .text("consumerGroup", me_.group)
      .number("queues", state_.queues())
      .number("pops", pops_.size());
  return out;
}

} // namespace

label_group_actor::behavior_type label_group(label_group_actor::pointer self,
                                             context_ptr context,
                                             label_door door,
                                             label_group_identity identity) {
  auto run = std::make_shared<running_label_group>(
    self, std::move(context), std::move(door), std::move(identity));
  run->start();
  answer_looks(self, run.get());
  return {
    [run](serve_pop& pop) {
      run->counted();
      run->serve(std::move(pop));
    },
    [run](const cancel_pop& gone) {
      run->counted();
      run->cancel(gone);
    },
    [run](const queue_news& of) { run->news(of); },
    [run](const pop_over& what) { run->over(what); },
    [run](const queue_labelled& queue) {
      run->counted();
      run->labelled(queue);
    },
    [run](const labelled_queues& some) {
      run->counted();
      run->listed(some);
    },
    [run](const applied&) { run->on_applied(); },
    [run](const queen::actors::subscription_is& news) {
      run->counted();
      run->subscription_is(news);
    },
    [run](const wake& alarm) { run->wake(alarm.at); },
    [self](const passivate&) { self->quit(); },
  };
}

} // namespace queen::actors
