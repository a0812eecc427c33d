#include "actors/consumer_group/running_group.hpp"

#include "actors/applier/former_groups.hpp"

#include <caf/send.hpp>

namespace queen::actors {

void running_group::register_queue() {
  if (me_.queue_id != 0)
    context_->consumers->add(me_.queue_id, self_);
}

void running_group::start() {
  // Registered first, read afterwards: see consumer_directory.
  register_queue();
  if (me_.queue_id == 0)
    state_.forget_all();
  // It has a subscription only while it is paused.
  if (queue_mode_)
    if (auto own = stored_subscription(*context_->store, me_.tenant, me_.queue,
                                       me_.group))
      state_.pause(own->paused);
  last_used_ = context_->now();
}

// -- where the group starts ---------------------------------------------------

bool running_group::subscribed() {
  if (queue_mode_ || subscription_)
    return !subscribing_;
  auto& store = *context_->store;
  subscription_ = stored_subscription(store, me_.tenant, me_.queue, me_.group);
  if (!subscription_) {
    subscription_ = labelled_subscription(store, me_.tenant, me_.queue,
                                          me_.of_queue, me_.group);
    unstored_ = true;
  } else if (me_.queue_id == 0) {
    // It may be about to end: see unused_subscriptions.
    store_subscription(nullptr);
  }
  state_.pause(subscription_ && subscription_->paused);
  return subscription_.has_value();
}

// Stored before anything is delivered, since only its entry's index tells what
// is new.
void running_group::subscribe(const domain::pop& first) {
  subscribing_ = true;
  subscription_ = first_subscription(first, me_.queue, context_->now());
  if (read_deleted_queue())
    subscription_->since_index = before_all;
  auto waiting = std::make_shared<in_flight>();
  waiting->call = subscription_call;
  waiting->listener = self_;
  store_subscription(std::move(waiting));
}

// The stored mark outlives this actor and its leader; the time in memory serves
// raft groups below the format level of that mark.
bool running_group::read_deleted_queue() const {
  auto now = context_->now();
  return now < former_until_ ||
         former_groups::contains(*context_->store, me_.tenant, me_.queue,
                                 me_.group, now);
}

void running_group::store_subscription(
  std::shared_ptr<const in_flight> waiting) {
  former_until_ = 0;
  unstored_ = false;
  auto entry = std::make_shared<domain::log_entry>();
  entry->stamp = context_->now();
  entry->effects.push_back(domain::put_group{me_.tenant, *subscription_});
  self_->send(context_->raft,
              propose{context_->epoch, std::move(entry), std::move(waiting)});
}

// What is still stored goes with the queue, so the next one is stored anew.
void running_group::unsubscribe() {
  subscription_.reset();
  unstored_ = true;
}

// -- the queue ----------------------------------------------------------------

void running_group::queue_is(const queen::actors::queue_is& now) {
  me_.of_queue = now.its;
  if (me_.queue_id == now.id)
    return;
  queue_gone();
  me_.queue_id = now.id;
  register_queue();
  // Its first messages may have been applied before that.
  state_.start_scan();
  for (auto& name : state_.unknown())
    look_for(name);
  pump();
}

// Whoever waits goes on waiting, since the name may come to life again, and is
// then its group's first one there.
void running_group::queue_gone() {
  if (me_.queue_id == 0)
    return;
  context_->consumers->remove(me_.queue_id, self_);
  tell_whether_waiting(false);
  me_.queue_id = 0;
  state_.forget_all();
  state_.pause(false);
  if (subscription_)
    former_until_ = context_->now() + former_groups::kept_us;
  if (!queue_mode_)
    begin_again(before_all);
}

// Whoever waits is the first of a new group, which gets what comes after the
// entry `since`.
void running_group::begin_again(uint64_t since) {
  auto waiting = std::find_if(pops_.begin(), pops_.end(), [](auto& p) {
    return p.second.what.what->wait && !p.second.what.by_labels;
  });
  if (waiting != pops_.end())
    subscription_ = first_subscription(*waiting->second.what.what, me_.queue,
                                       context_->now());
  else if (!subscribing_)
    return unsubscribe();
  subscription_->since_index = since;
  store_subscription(nullptr);
}

void running_group::subscription_is(
  const queen::actors::subscription_is& news) {
  former_until_ = 0;
  state_.pause(news.now && news.now->paused);
  if (queue_mode_ || subscribing_)
    return pump();
  if (news.now) {
    subscription_ = news.now;
    unstored_ = false;
  } else {
    begin_again(news.index);
  }
  state_.start_scan();
  pump();
}

void running_group::queue_configured() {
  state_.end_delays(context_->now());
  pump();
}

} // namespace queen::actors
