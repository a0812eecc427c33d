#include "actors/consumer_group/give_back.hpp"
#include "actors/consumer_group/running_group.hpp"
#include "actors/domain/where.hpp"
#include "config/ensure.hpp"

#include <caf/send.hpp>

#include <chrono>

namespace queen::actors {

using domain::partition_id;
using domain::time_us;

namespace {

// One step of a scan: about a millisecond, so that pops and claims of the same
// consumer group go on between the steps.
constexpr int scan_rows = 1024;

} // namespace

// -- pops ---------------------------------------------------------------------

void running_group::serve(serve_pop pop) {
  last_used_ = context_->now();
  if (subscribed())
    return open(std::move(pop));
  if (!subscribing_)
    subscribe(*pop.what);
  before_subscription_.push_back(std::move(pop));
}

void running_group::report(const partition_progress& one) {
  auto& row = one.row;
  if (one.cursor || may_begin(subscription_, row))
    state_.scanned(one.id, row.log_start, row.next, row.last_at,
                   one.cursor ? &*one.cursor : nullptr, context_->now());
}

// A pop of one partition need not wait for the scan to come to it.
void running_group::look_at(partition_id id) {
  if (auto one = stored_.read(me_.queue_id, id))
    report(*one);
}

// A group has one filter, whoever asks.
bool running_group::refuses(const serve_pop& pop) const {
  auto& asked = pop.what->where;
  if (asked.empty() ||
      (subscription_ && domain::same_filter(subscription_->where, asked)))
    return false;
  auto stored = subscription_ ? subscription_->where : std::string{};
  pop.client(error{
    errc::where_mismatch,
    "the group " + me_.group + " reads this queue " +
      (stored.empty() ? "without a where" : "with the where: " + stored)});
  return true;
}

void running_group::open(serve_pop pop) {
  if (refuses(pop))
    return;
  auto id = ++last_ticket_;
  pop_limits limits;
  limits.batch = std::max<uint32_t>(1, pop.what->batch);
  limits.partitions = std::max<uint32_t>(1, pop.what->partitions);
  limits.bytes = context_->limits.answer_bytes_max;
  limits.wait = pop.what->wait && !pop.by_labels;
  limits.deadline = pop.deadline;
  limits.name = pop.what->partition;
  if (limits.name)
    limits.only = stored_.find(me_.queue_id, *limits.name);
  if (limits.only && !state_.knows(*limits.only))
    look_at(*limits.only);
  by_request_[pop.what->request_id] = id;
  pops_[id].what = std::move(pop);
  state_.open(id, limits);
  pump();
}

void running_group::close(pop_position which) {
  state_.close(which->first);
  by_request_.erase(which->second.what.what->request_id);
  pops_.erase(which);
}

void running_group::cancel(const cancel_pop& gone) {
  auto early = std::find_if(
    before_subscription_.begin(), before_subscription_.end(),
    [&](auto& p) { return p.what->request_id == gone.request_id; });
  if (early != before_subscription_.end()) {
    answer_nothing(*early);
    gone.done(domain::pop_reply{});
    before_subscription_.erase(early);
    return;
  }
  auto i = by_request_.find(gone.request_id);
  if (i == by_request_.end()) {
    if (gone.done)
      give_back(gone.request_id, gone.done);
    return;
  }
  auto pop = pops_.find(i->second);
  pop->second.gone = true;
  pop->second.done = gone.done;
  if (state_.cancel(i->second))
    nothing(pop);
  pump();
}

// -- claims -------------------------------------------------------------------

void running_group::pump(write_pause_ptr pause) {
  for (auto actions = state_.next(context_->now()); !actions.empty();
       actions = state_.next(context_->now()))
    for (auto& action : actions) {
      if (auto c = std::get_if<start_claim>(&action))
        claim_for(*c, pause);
      else if (auto done = std::get_if<commit_claims>(&action))
        commit(done->ticket);
      else if (auto none = std::get_if<answer_empty>(&action))
        nothing(pops_.find(none->ticket));
      else
        self_->send(self_, read_more{});
    }
  tell_whether_waiting(me_.queue_id != 0 && state_.waits());
  tell_watchers();
  arm();
}

void running_group::tell_whether_waiting(bool does) {
  if (std::exchange(waits_, does) != does)
    context_->consumers->waits(me_.queue_id, self_, does);
}

void running_group::claim_for(const start_claim& c,
                              const write_pause_ptr& pause) {
  auto& what = *pops_.at(c.ticket).what.what;
  route_claim route;
  route.epoch = context_->epoch;
  route.queue = me_.queue_id;
  route.partition = c.partition;
  route.group = me_.group;
  route.what.ticket = c.ticket;
  route.what.claimant = self_;
  // One pop has one lease id, whatever it claims.
  if (!what.auto_ack)
    route.what.lease_id = what.request_id;
  route.what.subscription = subscription_;
  route.what.batch = c.batch;
  route.what.bytes = c.bytes;
  route.what.lease_seconds = what.lease_seconds;
  route.what.auto_ack = what.auto_ack;
  route.what.worker = what.worker;
  route.what.pause = pause;
  route.what.joins_others = !pops_.at(c.ticket).granted.empty();
  self_->send(door_, std::move(route));
}

void running_group::claimed(claim_answer answer) {
  auto i = pops_.find(answer.ticket);
  ENSURE(i != pops_.end()); // it stays until its claim is answered
  auto& pop = i->second;
  state_.claimed(answer.ticket, answer.partition, answer.outcome,
                 context_->now());
  // What the pop has already is delivered; the next one meets the failure.
  if (answer.failure && pop.granted.empty() && !pop.gone) {
    if (pop.what.by_labels)
      self_->send(pop.what.by_labels,
                  pop_over{pop.what.what->request_id, true});
    pop.what.client(std::move(*answer.failure));
    close(i);
    return pump();
  }
  auto pause = std::move(answer.pause);
  if (answer.outcome.granted)
    pop.granted.emplace_back(std::move(answer));
  // Its queue may have been made again while it claimed.
  auto partition = pop.what.what->partition;
  if (pop.gone)
    take_back(i);
  else if (partition && state_.awaits(*partition))
    look_for(*partition);
  pump(std::move(pause));
}

// Nothing was logged, so the partitions are as claimable as before.
void running_group::take_back(pop_position which) {
  std::vector<partition_id> free;
  for (auto& g : which->second.granted)
    free.push_back(g.partition());
  nothing(which);
  for (auto partition : free)
    state_.cursor_moved(partition, {}, context_->now());
}

// The lease of a message that is on its way follows it through the log, in the
// same sync: whoever waited for it has it as soon as it is there.
void running_group::planned(const planned_append& next) {
  state_.appended(next.partition, next.end, next.at);
  pump(next.pause);
}

void running_group::commit(ticket_id id) {
  auto entry = std::make_shared<domain::log_entry>();
  entry->stamp = context_->now();
  auto waiting = std::make_shared<in_flight>();
  waiting->call = id;
  waiting->listener = self_;
  for (auto& g : pops_.at(id).granted)
    waiting->participants.push_back(g.propose_in(*entry));
  if (subscription_ && std::exchange(unstored_, false))
    entry->effects.push_back(domain::put_group{me_.tenant, *subscription_});
  self_->send(context_->raft,
              propose{context_->epoch, std::move(entry), waiting});
}

// A node of an older version could not read what the group has stored.
domain::pop_reply running_group::empty_reply(const domain::pop& to) const {
  domain::pop_reply out;
  out.group = me_.group;
  if (!subscription_)
    return out;
  bool conflates = subscription_->conflation || to.conflation;
  bool filters = !subscription_->where.empty();
  if (!(conflates || filters) || !context_->can_write(3))
    return out;
  if (conflates)
    out.conflates = subscription_->conflation;
  out.filters = filters;
  return out;
}

void running_group::answer_nothing(const serve_pop& pop) {
  if (pop.by_labels)
    self_->send(pop.by_labels, pop_over{pop.what->request_id, false});
  else
    pop.client(empty_reply(*pop.what));
}

void running_group::nothing(pop_position which) {
  ENSURE(which != pops_.end());
  answer_nothing(which->second.what);
  which->second.done(domain::pop_reply{});
  close(which);
}

void running_group::deliver(ticket_id id) {
  auto i = pops_.find(id);
  ENSURE(i != pops_.end());
  auto& pop = i->second;
  auto& what = *pop.what.what;
  if (pop.what.by_labels)
    self_->send(pop.what.by_labels, pop_over{what.request_id, true});
  if (pop.done) {
    give_back(what.request_id, std::move(pop.done));
  } else {
    auto reply = empty_reply(what);
    if (!what.auto_ack)
      reply.lease_id = what.request_id;
    for (auto& g : pop.granted)
      reply.partitions.push_back(std::move(g.batch()));
    pop.what.client(std::move(reply));
  }
  close(i);
}

// The lease is committed but nobody has seen the batch.
void running_group::give_back(const domain::uuid& lease,
                              domain::reply_to done) {
  submit out;
  out.epoch = context_->epoch;
  out.requests.push_back(
    {queen::actors::give_back(me_.tenant, lease), std::move(done)});
  self_->send(door_, std::move(out));
}

// -- news ---------------------------------------------------------------------

void running_group::note(const applied_entry& entry) {
  auto now = context_->now();
  for (auto& p : entry.partitions)
    if (p.queue == me_.queue_id && state_.awaits(p.name))
      found(p.name, p.partition);
  for (auto& a : entry.appends)
    if (a.queue == me_.queue_id)
      state_.appended(a.partition, a.end, a.created_at);
  for (auto& c : entry.cursors)
    if (c.queue == me_.queue_id && c.group == me_.group)
      state_.cursor_moved(c.partition, c.cursor, now);
  for (auto id : entry.erased_queues)
    if (id == me_.queue_id)
      queue_gone();
}

void running_group::on_applied(const applied& a) {
  for (auto& call : a.calls) {
    if (call.call == subscription_call) {
      subscribing_ = false;
      if (subscription_->since_index == 0)
        subscription_->since_index = call.entry->index;
      for (auto& pop : std::exchange(before_subscription_, {}))
        open(std::move(pop));
    } else if (call.call == not_my_call) {
      note(*call.entry);
    } else {
      deliver(call.call);
    }
  }
  pump();
}

void running_group::look_for(const std::string& partition) {
  if (auto id = stored_.find(me_.queue_id, partition))
    found(partition, *id);
}

void running_group::found(const std::string& name, partition_id id) {
  state_.found(name, id);
  look_at(id);
}

void running_group::read_on() {
  auto step = stored_.scan(me_.queue_id, state_.scan_from(), scan_rows,
                           [this](auto& one) { report(one); });
  state_.scan_ended(step.next, step.done);
  pump();
}

// -- those who read several queues --------------------------------------------

void running_group::watch(const watch_queue& from) {
  last_used_ = context_->now();
  if (std::find(watchers_.begin(), watchers_.end(), from.who) ==
      watchers_.end())
    watchers_.push_back(from.who);
  told_nothing_ = false;
  subscribed();
  state_.watch(true);
  pump();
}

void running_group::tell_watchers() {
  if (watchers_.empty())
    return;
  bool ready = state_.candidates() > 0;
  if (!ready && (told_nothing_ || !state_.has_looked()))
    return;
  queue_news news{me_.queue_id, ready ? queue_news::ready : queue_news::nothing,
                  state_.first_candidate()};
  for (auto& who : watchers_)
    self_->send(who, news);
  told_nothing_ = !ready;
  if (ready)
    watchers_.clear();
  state_.watch(!ready);
}

// -- time ---------------------------------------------------------------------

void running_group::arm() {
  auto at = state_.next_wakeup();
  auto now = context_->now();
  if (at == 0 && pops_.empty() && before_subscription_.empty())
    at = last_used_ + context_->limits.idle_unload_us;
  if (at == 0 || (armed_at_ > now && armed_at_ <= at))
    return;
  armed_at_ = at;
  wake_at(self_, *context_, at);
}

void running_group::wake(domain::time_us asked_at) {
  if (asked_at == armed_at_)
    armed_at_ = 0; // it may have come early: see wake_at
  auto now = context_->now();
  if (idle() && now - last_used_ >= context_->limits.idle_unload_us) {
    rest();
    last_used_ = now; // asked again an idle time later when it is refused
  }
  pump();
}

void running_group::passivate() {
  for (auto& who : watchers_)
    self_->send(who, queue_news{me_.queue_id, queue_news::unknown, 0});
  self_->quit();
}

seen running_group::show(bool whole) const {
  seen out{!idle(), last_used_};
  if (!whole)
    return out;
  out.state.text("queue", me_.queue).text("consumerGroup", me_.group);
  if (subscription_)
    out.state.boolean("paused", subscription_->paused)
      .text("where", subscription_->where)
      .boolean("conflation", subscription_->conflation);
  std::vector<shown> waiting;
  for (auto& [ticket, pop] : pops_) {
    if (waiting.size() == shown::list_max)
      break;
    waiting.push_back(shown{}
                        .id("requestId", pop.what.what->request_id)
                        .time("until", pop.what.deadline)
                        .number("claims", pop.granted.size()));
  }
  out.state.number("pops", pops_.size())
    .list("waiting", std::move(waiting))
    .number("partitionsReady", state_.candidates())
    .boolean("knowsAllPartitions", state_.has_looked());
  return out;
}

consumer_group_actor::behavior_type
consumer_group(consumer_group_actor::pointer self, context_ptr context,
               claim_router door, consumer_group_identity identity) {
  auto run = std::make_shared<running_group>(
    self, std::move(context), std::move(door), std::move(identity));
  run->start();
  answer_looks(self, run.get());
  return {
    [run](const applied& a) { run->on_applied(a); },
    [run](claim_answer& answer) { run->take(answer); },
    [run](const planned_append& next) { run->planned(next); },
    [run](serve_pop& pop) { run->take(pop); },
    [run](const cancel_pop& c) {
      run->counted();
      run->cancel(c);
    },
    [run](const watch_queue& from) {
      run->counted();
      run->watch(from);
    },
    [run](const queen::actors::queue_is& now) {
      run->counted();
      run->queue_is(now);
    },
    [run](const queen::actors::subscription_is& news) {
      run->counted();
      run->subscription_is(news);
    },
    [run](const queen::actors::queue_configured&) {
      run->counted();
      run->queue_configured();
    },
    [run](const wake& alarm) { run->wake(alarm.at); },
    [run](const read_more&) { run->read_on(); },
    [run](const passivate&) { run->passivate(); },
  };
}

} // namespace queen::actors
