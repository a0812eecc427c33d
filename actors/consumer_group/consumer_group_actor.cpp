#include "actors/consumer_group/consumer_group_actor.hpp"

#include "actors/consumer_group/claim_round.hpp"
#include "actors/consumer_group/flow_binding.hpp"
#include "actors/consumer_group/label_watchers.hpp"
#include "actors/consumer_group/lease_release.hpp"
#include "actors/consumer_group/partition_progress.hpp"
#include "actors/consumer_group/pending_skips.hpp"
#include "actors/consumer_group/subscription_tracker.hpp"
#include "actors/domain/feature_levels.hpp"
#include "actors/domain/where.hpp"
#include "actors/protocol/own_entries.hpp"
#include "actors/runtime/inspection.hpp"
#include "config/ensure.hpp"

#include <caf/send.hpp>

#include <bit>
#include <chrono>
#include <span>

namespace queen::actors {

using domain::partition_id;
using domain::time_us;

namespace {

// The sequence number of the entry that stores the subscription.
constexpr sequence_number subscription_sequence = own_sequence_base;

// The time of a wakeup that retries busy leases under a manual clock, which may
// never reach the end of their short delay.
constexpr time_us retry_busy_leases = -1;

struct open_pop {
  serve_pop request;
  bool cancelled = false; // the client has disconnected
  domain::reply_to done;
  claim_round round;
  std::vector<granted_claim> granted;
  uint32_t partitions_max = 0; // see pop_reply
};

class consumer_group_impl : public direct_receiver {
public:
  consumer_group_impl(consumer_group_actor::pointer self, context_ptr context,
                      claim_router tenant_group,
                      consumer_group_identity identity)
    : direct_receiver(
        context->lanes.of(lane_role::consumer_groups, context->group)
          .dispatch_table,
        self),
      self_(self), context_(std::move(context)),
      tenant_group_(std::move(tenant_group)), identity_(std::move(identity)),
      stored_(*context_->store, identity_.group),
      subscription_(*context_->store, identity_.tenant, identity_.queue,
                    identity_.group),
      state_(context_->limits.candidates_max),
      flow_(*context_, stored_, state_,
            {identity_.tenant, identity_.queue, identity_.group}) {}

  using direct_receiver::take;
  void take(serve_pop& pop) override {
    count_message();
    serve(std::move(pop));
  }
  void take(claim_reply& reply) override { on_claim_reply(reply); }
  void take(const applied& notification) override { on_applied(notification); }

  void start();
  void serve(serve_pop pop);
  void cancel(const cancel_pop& cancellation);
  void watch(const watch_queue& request);
  void on_queue_created(const queen::actors::queue_created& event);
  void on_queue_configured(const queue_configured& event);
  void
  on_subscription_changed(const queen::actors::subscription_changed& event);
  void on_flow_changing(const flow_changing& event);
  void report(report_flow& request);
  void on_claim_reply(claim_reply& reply);
  void on_planned_append(const planned_append& next);
  void on_applied(const applied& notification);
  void wake(domain::time_us scheduled_at);
  void scan_next_slice(const continue_scan& scan);
  void passivate();
  void count_message() { ++messages_received_; }
  actor_status inspect(bool detailed) const;
  void rest() {
    if (flow_.can_unload())
      self_->send(
        tenant_group_,
        offer_passivation{context_->epoch, identity_.key, messages_received_});
  }

private:
  using pop_position = std::map<ticket_id, open_pop>::iterator;

  bool idle() const {
    return pops_.empty() && before_subscription_.empty() && skips_.idle();
  }
  void load_subscription();
  void subscribe(const domain::pop& first);
  void store_subscription(subscription_tracker::write effect,
                          applied_listener creator = {});
  void on_subscribed(const applied_entry* entry);
  const domain::pop* oldest_long_poll() const;
  const domain::pop* resubscribing_pop() const;
  void on_queue_deleted();
  void open(serve_pop pop);
  void add_released(const serve_pop& pop);
  bool reject_filter_mismatch(const serve_pop& pop) const;
  domain::pop_reply empty_reply(const domain::pop& request) const;
  void add_candidate(const partition_progress& progress,
                     bool may_defer = false);
  void load_partition(domain::partition_id id);
  void find_partition(const std::string& partition);
  void on_partition_found(const std::string& name, domain::partition_id id);
  void run_actions(sync_hold_ptr pause = nullptr);
  void publish_waiting(bool waiting);
  void propose_claims(sequence_number sequence,
                      std::vector<granted_claim>& claims);
  void propose_skips();
  size_t send_round(std::span<const group_action> actions,
                    const sync_hold_ptr& pause);
  bool record_claim(open_pop& pop, claim_reply& reply);
  route_claim route_for(ticket_id ticket) const;
  void probe(domain::partition_id partition);
  void release_hold_if_parked(ticket_id id);
  void commit(ticket_id id);
  void roll_back_claims(pop_position position);
  void send_empty_reply(const serve_pop& pop);
  void finish_empty(pop_position position);
  void deliver(ticket_id id);
  void release_undelivered(const domain::uuid& lease, domain::reply_to done);
  void close(pop_position position);
  void schedule_wakeup();
  void register_queue();
  void on_entry(const applied_entry& entry);
  void on_flow_changed(const domain::put_flow& change);

  consumer_group_actor::pointer self_;
  context_ptr context_;
  claim_router tenant_group_;
  consumer_group_identity identity_;
  progress_reader stored_;
  subscription_tracker subscription_;
  consumer_group_state state_;
  flow_binding flow_;
  bool waits_ = false; // as published to the consumer directory
  std::vector<serve_pop> before_subscription_;
  std::map<ticket_id, open_pop> pops_;
  std::map<domain::uuid, ticket_id> by_request_;
  label_watchers watchers_{self_, state_};
  pending_skips skips_;
  size_t open_claims_ = 0;
  bool busy_retry_pending_ = false;
  ticket_id last_ticket_ = 0;
  domain::time_us wakeup_at_ = 0;
  domain::time_us last_used_ = 0;
  uint64_t messages_received_ = 0;
};

void consumer_group_impl::register_queue() {
  flow_.set_queue(identity_.queue_id);
  if (identity_.queue_id != 0)
    context_->consumers->add(identity_.queue_id, self_, identity_.group);
}

void consumer_group_impl::start() {
  // Registered first, read afterwards: see consumer_directory.
  register_queue();
  if (identity_.queue_id == 0)
    state_.forget_all();
  subscription_.ignore_rows_of(identity_.deleted_queue_id);
  state_.pause(subscription_.default_group_paused());
  last_used_ = context_->now();
}

// -- the subscription ---------------------------------------------------------

void consumer_group_impl::load_subscription() {
  if (!subscription_.needs_load())
    return;
  if (auto effect =
        subscription_.load(identity_.queue_labels, identity_.queue_id != 0))
    self_->send(tenant_group_,
                propose_subscription{
                  context_->epoch, std::move(*effect), {}, identity_.queue_id});
  auto& current = subscription_.current();
  state_.pause(current && current->paused);
}

void consumer_group_impl::subscribe(const domain::pop& first) {
  store_subscription(subscription_.create(first, context_->now()), self_);
}

void consumer_group_impl::store_subscription(subscription_tracker::write effect,
                                             applied_listener creator) {
  if (effect)
    self_->send(tenant_group_,
                propose_subscription{context_->epoch, std::move(*effect),
                                     std::move(creator)});
}

void consumer_group_impl::on_subscribed(const applied_entry* entry) {
  if (!entry) {
    subscription_.rejected();
    for (auto& pop : std::exchange(before_subscription_, {})) {
      if (pop.label_group)
        send_empty_reply(pop);
      else
        pop.client(too_many_groups(context_->limits.groups_per_queue_max));
    }
    return;
  }
  subscription_.created(entry->index);
  // A policy makes it collect candidates before it knows where it starts.
  if (state_.flow())
    state_.rescan();
  for (auto& pop : std::exchange(before_subscription_, {}))
    open(std::move(pop));
}

const domain::pop* consumer_group_impl::oldest_long_poll() const {
  for (auto& [ticket, pop] : pops_)
    if (pop.request.command->wait && !pop.request.label_group)
      return pop.request.command.get();
  return nullptr;
}

// A pop that outlives its group goes on claiming, which needs a start and a
// filter.
const domain::pop* consumer_group_impl::resubscribing_pop() const {
  if (const auto* waiting = oldest_long_poll())
    return waiting;
  for (auto& [ticket, pop] : pops_)
    if (!pop.request.label_group)
      return pop.request.command.get();
  return nullptr;
}

// -- the queue ----------------------------------------------------------------

void consumer_group_impl::on_queue_created(
  const queen::actors::queue_created& event) {
  identity_.queue_labels = event.queue_labels;
  if (identity_.queue_id == event.id)
    return;
  on_queue_deleted();
  identity_.queue_id = event.id;
  identity_.options = event.options;
  register_queue();
  flow_.load();
  // Its first messages may already have been applied.
  state_.start_scan();
  for (auto& name : state_.unknown())
    find_partition(name);
  run_actions();
}

// Waiting pops keep waiting, because the queue may be recreated.
void consumer_group_impl::on_queue_deleted() {
  if (identity_.queue_id == 0)
    return;
  context_->consumers->remove(identity_.queue_id, self_, identity_.group);
  publish_waiting(false);
  subscription_.ignore_rows_of(identity_.queue_id);
  identity_.queue_id = 0;
  flow_.set_queue(0);
  state_.forget_all();
  state_.pause(false);
  store_subscription(
    subscription_.on_queue_deleted(oldest_long_poll(), context_->now()));
}

void consumer_group_impl::on_subscription_changed(
  const queen::actors::subscription_changed& event) {
  auto unchanged = subscription_.current();
  if (unchanged && event.subscription)
    unchanged->paused = event.subscription->paused;
  const bool only_pauses = identity_.group == domain::queue_mode_group ||
                           (unchanged && unchanged == event.subscription);
  state_.pause(event.subscription && event.subscription->paused);
  store_subscription(subscription_.on_changed(
    event.subscription, event.index, resubscribing_pop(), context_->now()));
  if (only_pauses)
    return run_actions();
  if (!subscription_.creating())
    state_.start_scan();
  // The group may now start before the delayed message that it waited for.
  state_.end_delays(context_->now());
  run_actions();
}

void consumer_group_impl::on_queue_configured(const queue_configured& event) {
  const auto& options = event.options;
  const auto before = std::exchange(identity_.options, options);
  if (same_retry_delays(before, options) &&
      before.delayed_processing == options.delayed_processing &&
      before.window_buffer == options.window_buffer)
    return;
  state_.end_delays(context_->now());
  run_actions();
}

// -- the flow policy ----------------------------------------------------------

void consumer_group_impl::on_flow_changing(const flow_changing& event) {
  last_used_ = context_->now();
  load_subscription();
  flow_.load(event.current);
  run_actions();
}

void consumer_group_impl::on_flow_changed(const domain::put_flow& change) {
  std::set<ticket_id> busy;
  for (auto& [ticket, pop] : pops_)
    if (!state_.is_parked(ticket))
      busy.insert(ticket);
  flow_.on_changed(change.policy, std::move(busy));
}

void consumer_group_impl::report(report_flow& request) {
  last_used_ = context_->now();
  load_subscription();
  flow_.load();
  flow_.add_report(std::move(request));
  run_actions();
}

// -- pops ---------------------------------------------------------------------

void consumer_group_impl::serve(serve_pop pop) {
  last_used_ = context_->now();
  load_subscription();
  flow_.load();
  if (subscription_.ready())
    return open(std::move(pop));
  if (!subscription_.creating())
    subscribe(*pop.command);
  before_subscription_.push_back(std::move(pop));
}

void consumer_group_impl::add_candidate(const partition_progress& progress,
                                        bool may_defer) {
  auto& row = progress.row;
  if (progress.cursor || may_have_messages(subscription_.current(), row))
    state_.scanned(
      progress.id, row.first_deliverable(), row.next, row.last_at,
      progress.cursor ? &*progress.cursor : nullptr, context_->now(), may_defer,
      progress.cursor ? held_until(*progress.cursor, identity_.options) : 0);
}

// A pop of one partition does not wait for the scan to reach it.
void consumer_group_impl::load_partition(partition_id id) {
  if (auto progress = stored_.read(identity_.queue_id, id))
    add_candidate(*progress);
}

// All consumers of a group share one filter.
bool consumer_group_impl::reject_filter_mismatch(const serve_pop& pop) const {
  auto& requested = pop.command->where;
  auto& current = subscription_.current();
  if (requested.empty() ||
      (current && domain::same_filter(current->where, requested)))
    return false;
  auto stored = current ? current->where : std::string{};
  pop.client(error{
    errc::where_mismatch,
    "the group " + identity_.group + " reads this queue " +
      (stored.empty() ? "without a where" : "with the where: " + stored)});
  return true;
}

void consumer_group_impl::open(serve_pop pop) {
  if (reject_filter_mismatch(pop))
    return;
  auto id = ++last_ticket_;
  pop_limits limits;
  limits.batch = std::max<uint32_t>(1, pop.command->batch);
  limits.partitions = std::max<uint32_t>(1, pop.command->partitions);
  // Every job is a partition of its own.
  if (pop.unordered && pop.command->autopilot)
    pops_[id].partitions_max = limits.partitions =
      std::min(limits.batch, domain::pop_partitions_max);
  limits.bytes = context_->limits.reply_bytes_max;
  if (pop.command->per_partition != 0)
    limits.per_partition = pop.command->per_partition;
  limits.wait = pop.command->wait && !pop.label_group;
  limits.leases = !pop.command->auto_ack;
  limits.deadline = pop.deadline;
  limits.name = pop.command->partition;
  if (limits.name)
    limits.only = stored_.find(identity_.queue_id, *limits.name);
  if (limits.only && !state_.knows(*limits.only))
    load_partition(*limits.only);
  add_released(pop);
  by_request_[pop.command->request_id] = id;
  pops_[id].request = std::move(pop);
  state_.open(id, limits);
  run_actions();
  release_hold_if_parked(id);
}

void consumer_group_impl::add_released(const serve_pop& pop) {
  // A later step may supersede a pushed message, and a pop of one partition
  // could keep its flow slot forever.
  const auto& current = subscription_.current();
  const bool takes_pushes = !(current && current->conflation) &&
                            !(pop.command->partition && state_.flow());
  for (auto& released : pop.released) {
    if (released.group != identity_.group)
      continue;
    // It may have been leased before this actor was loaded.
    if (!state_.knows(released.partition))
      load_partition(released.partition);
    state_.released(released.partition, released.cursor, context_->now(),
                    released.lease, released.refilled && takes_pushes);
  }
}

// The steps that precede a pop must not wait for it to find messages.
void consumer_group_impl::release_hold_if_parked(ticket_id id) {
  if (state_.is_parked(id))
    pops_.at(id).request.hold.reset();
}

void consumer_group_impl::close(pop_position position) {
  state_.close(position->first);
  by_request_.erase(position->second.request.command->request_id);
  pops_.erase(position);
}

void consumer_group_impl::cancel(const cancel_pop& cancellation) {
  auto early = std::find_if(before_subscription_.begin(),
                            before_subscription_.end(), [&](auto& pop_request) {
                              return pop_request.command->request_id ==
                                     cancellation.request_id;
                            });
  if (early != before_subscription_.end()) {
    send_empty_reply(*early);
    cancellation.done(domain::pop_reply{});
    before_subscription_.erase(early);
    return;
  }
  auto i = by_request_.find(cancellation.request_id);
  if (i == by_request_.end()) {
    if (cancellation.done)
      release_undelivered(cancellation.request_id, cancellation.done);
    return;
  }
  auto pop = pops_.find(i->second);
  pop->second.cancelled = true;
  pop->second.done = cancellation.done;
  if (state_.cancel(i->second))
    finish_empty(pop);
  run_actions();
}

// -- claims -------------------------------------------------------------------

void consumer_group_impl::run_actions(sync_hold_ptr pause) {
  state_.set_unordered(identity_.options.unordered);
  for (auto actions = state_.next(context_->now()); !actions.empty();
       actions = state_.next(context_->now()))
    for (size_t i = 0; i < actions.size(); ++i) {
      const auto& action = actions[i];
      if (std::holds_alternative<start_claim>(action))
        i += send_round(std::span{actions}.subspan(i), pause) - 1;
      else if (auto done = std::get_if<commit_claims>(&action))
        commit(done->ticket);
      else if (auto empty = std::get_if<reply_empty>(&action))
        finish_empty(pops_.find(empty->ticket));
      else if (auto due = std::get_if<probe_lease>(&action))
        probe(due->partition);
      else
        self_->send(
          self_, continue_scan{std::holds_alternative<scan_for_flow>(action)});
    }
  // A claim's reply leads here again, perhaps with another skip.
  if (open_claims_ == 0 || skips_.is_full())
    propose_skips();
  flow_.publish();
  publish_waiting(identity_.queue_id != 0 && state_.waits());
  watchers_.notify(identity_.queue_id);
  schedule_wakeup();
}

void consumer_group_impl::publish_waiting(bool waiting) {
  if (std::exchange(waits_, waiting) != waiting)
    context_->consumers->set_waiting(identity_.queue_id, self_, waiting);
}

route_claim consumer_group_impl::route_for(ticket_id ticket) const {
  route_claim route;
  route.epoch = context_->epoch;
  route.queue = identity_.queue_id;
  route.group = identity_.group;
  route.subscribes = subscription_.is_unstored();
  route.request.ticket = ticket;
  route.request.claimant = self_;
  return route;
}

void consumer_group_impl::probe(partition_id partition) {
  auto route = route_for(probe_ticket);
  route.targets.push_back({partition});
  route.request.probe = true;
  self_->send(tenant_group_, std::move(route));
}

/// Sends the leading claims that belong to one pop, and returns their number.
size_t consumer_group_impl::send_round(std::span<const group_action> actions,
                                       const sync_hold_ptr& pause) {
  const auto& first = std::get<start_claim>(actions.front());
  auto& pop = pops_.at(first.ticket);
  const auto& command = *pop.request.command;
  auto route = route_for(first.ticket);
  ENSURE(pop.round.is_complete());
  for (const auto& action : actions) {
    const auto* next = std::get_if<start_claim>(&action);
    if (!next || next->ticket != first.ticket)
      break;
    route.targets.push_back({next->partition, next->is_last_batch});
    pop.round.expect(next->partition);
  }
  const auto count = route.targets.size();
  open_claims_ += count;
  if (count > 1)
    route.request.round_bytes = std::make_shared<std::atomic<uint64_t>>(0);
  pop.granted.reserve(std::bit_ceil(pop.granted.size() + count));
  // One pop has one lease id, whatever it claims.
  if (!command.auto_ack)
    route.request.lease_id = command.request_id;
  route.request.subscription = subscription_.current();
  route.request.batch = first.batch;
  route.request.bytes = first.bytes;
  route.request.lease_seconds = command.lease_seconds;
  route.request.auto_ack = command.auto_ack;
  route.request.worker = command.worker;
  route.request.pause = pause;
  route.request.joins_others = !pop.granted.empty();
  self_->send(tenant_group_, std::move(route));
  return count;
}

/// Returns false if the partition may be claimable again.
bool consumer_group_impl::record_claim(open_pop& pop, claim_reply& reply) {
  --open_claims_;
  const auto outcome = reply.outcome;
  if (outcome.busy && context_->env->manual() &&
      !std::exchange(busy_retry_pending_, true))
    self_->delayed_send(self_, std::chrono::milliseconds{1},
                        actors::wake{retry_busy_leases});
  const bool fits =
    state_.claimed(reply.ticket, reply.partition, outcome, context_->now());
  if (!fits)
    self_->send(reply.lease, decided{reply.sequence, false});
  else if (outcome.granted)
    pop.granted.emplace_back(std::move(reply));
  else if (outcome.skipped)
    skips_.add(std::move(reply));
  return fits && outcome.granted;
}

void consumer_group_impl::on_claim_reply(claim_reply& reply) {
  const auto ticket = reply.ticket;
  if (ticket == probe_ticket) {
    if (auto flow = state_.flow())
      flow->on_probed(reply.partition, reply.outcome.retry_at);
    return run_actions();
  }
  auto i = pops_.find(ticket);
  ENSURE(i != pops_.end()); // a pop stays open until its claim is answered
  auto& pop = i->second;
  if (reply.outcome.busy) // the lease may be waiting for that sync
    pop.request.hold.reset();
  auto pause = std::move(reply.pause);
  auto failure = std::move(reply.failure);
  bool all_kept = true;
  pop.round.add(
    reply, [&](claim_reply& next) { all_kept &= record_claim(pop, next); });
  if (!pop.round.is_complete()) {
    if (!all_kept)
      run_actions();
    return;
  }
  // If the pop already has messages they are delivered, and the next pop
  // reports the failure.
  if (failure && pop.granted.empty() && !pop.cancelled) {
    if (pop.request.label_group)
      self_->send(pop.request.label_group,
                  pop_finished{pop.request.command->request_id, true});
    pop.request.client(std::move(*failure));
    close(i);
    return run_actions();
  }
  // The queue may have been recreated during the claim.
  auto partition = pop.request.command->partition;
  if (pop.cancelled)
    roll_back_claims(i);
  else if (partition && state_.awaits(*partition))
    find_partition(*partition);
  run_actions(std::move(pause));
  release_hold_if_parked(ticket);
}

// Nothing was logged, so the partitions are as claimable as before.
void consumer_group_impl::roll_back_claims(pop_position position) {
  std::vector<partition_id> free;
  for (auto& granted : position->second.granted)
    free.push_back(granted.partition());
  finish_empty(position);
  for (auto partition : free)
    state_.rolled_back(partition, context_->now());
}

// The lease entry follows the append through the log in the same disk sync, so
// a waiting pop gets the message as soon as it is committed.
void consumer_group_impl::on_planned_append(const planned_append& next) {
  state_.appended(next.partition, next.end, next.at);
  run_actions(next.hold);
}

void consumer_group_impl::propose_claims(sequence_number sequence,
                                         std::vector<granted_claim>& claims) {
  auto waiting = notifying(self_, sequence);
  auto proposal = own_entry(*context_, {}, waiting);
  const auto& entry = proposal.entry;
  entry->stamp = state_.decided_at(); // when a rate limit has counted them
  entry->effects.reserve(claims.size());
  waiting->participants.reserve(claims.size());
  for (auto& granted : claims)
    waiting->participants.push_back(granted.propose_in(*entry));
  if (auto adopted = subscription_.take_unstored())
    entry->effects.emplace_back(std::move(*adopted));
  self_->send(context_->raft, std::move(proposal));
}

void consumer_group_impl::propose_skips() {
  if (!skips_.has_collected())
    return;
  auto claims = skips_.take(++last_ticket_);
  propose_claims(last_ticket_, claims);
}

void consumer_group_impl::commit(ticket_id id) {
  propose_skips();
  propose_claims(id, pops_.at(id).granted);
  pops_.at(id).request.hold.reset();
}

// Reports the stored filter and conflation only if all members can decode them.
domain::pop_reply
consumer_group_impl::empty_reply(const domain::pop& request) const {
  domain::pop_reply out;
  out.group = identity_.group;
  auto& current = subscription_.current();
  if (!current)
    return out;
  bool conflates = current->conflation || request.conflation;
  bool filters = !current->where.empty();
  if (!(conflates || filters) ||
      !context_->can_write(domain::group_settings_level))
    return out;
  if (conflates)
    out.conflates = current->conflation;
  out.filters = filters;
  return out;
}

void consumer_group_impl::send_empty_reply(const serve_pop& pop) {
  if (pop.label_group)
    self_->send(pop.label_group, pop_finished{pop.command->request_id, false});
  else
    pop.client(empty_reply(*pop.command));
}

void consumer_group_impl::finish_empty(pop_position position) {
  ENSURE(position != pops_.end());
  send_empty_reply(position->second.request);
  position->second.done(domain::pop_reply{});
  close(position);
}

void consumer_group_impl::deliver(ticket_id id) {
  auto i = pops_.find(id);
  ENSURE(i != pops_.end());
  auto& pop = i->second;
  auto& command = *pop.request.command;
  if (pop.request.label_group)
    self_->send(pop.request.label_group,
                pop_finished{command.request_id, true});
  if (pop.done) {
    release_undelivered(command.request_id, std::move(pop.done));
  } else {
    auto reply = empty_reply(command);
    if (!command.auto_ack)
      reply.lease_id = command.request_id;
    reply.partitions_max = pop.partitions_max;
    reply.partitions.reserve(pop.granted.size());
    for (auto& granted : pop.granted)
      reply.partitions.push_back(std::move(granted.batch()));
    pop.request.client(std::move(reply));
  }
  close(i);
}

// The lease is committed, but the batch was never delivered.
void consumer_group_impl::release_undelivered(const domain::uuid& lease,
                                              domain::reply_to done) {
  submit out;
  out.epoch = context_->epoch;
  out.requests.push_back(
    {queen::actors::make_lease_release(identity_.tenant, lease),
     std::move(done)});
  self_->send(tenant_group_, std::move(out));
}

// -- applied entries ----------------------------------------------------------

void consumer_group_impl::on_entry(const applied_entry& entry) {
  auto now = context_->now();
  for (auto& partition : entry.partitions)
    if (partition.queue == identity_.queue_id &&
        state_.is_named(partition.name))
      on_partition_found(partition.name, partition.partition);
  for (auto& append : entry.appends)
    if (append.queue == identity_.queue_id)
      state_.appended(append.partition, append.end, append.created_at,
                      append.first);
  for (auto& cursor : entry.cursors)
    if (cursor.queue == identity_.queue_id && cursor.group == identity_.group)
      state_.cursor_moved(cursor.partition, cursor.cursor, now);
  for (auto& removal : entry.erased_partitions)
    if (removal.queue == identity_.queue_id)
      for (auto& partition : removal.partitions)
        state_.removed(partition.id);
  for (auto& change : entry.flows)
    if (change.queue == identity_.queue_id && change.group == identity_.group)
      on_flow_changed(change);
  for (auto id : entry.erased_queues)
    if (id == identity_.queue_id)
      on_queue_deleted();
}

void consumer_group_impl::on_applied(const applied& notification) {
  for (auto& item : notification.items) {
    if (item.sequence == subscription_sequence) {
      on_subscribed(item.entry.get());
    } else if (item.sequence == foreign_sequence) {
      on_entry(*item.entry);
    } else if (auto pops = skips_.on_applied(item.sequence); !pops.empty()) {
      for (const auto pop : pops)
        state_.skip_applied(pop);
    } else {
      deliver(item.sequence);
    }
  }
  run_actions();
}

void consumer_group_impl::find_partition(const std::string& partition) {
  if (auto id = stored_.find(identity_.queue_id, partition))
    on_partition_found(partition, *id);
}

void consumer_group_impl::on_partition_found(const std::string& name,
                                             partition_id id) {
  state_.found(name, id);
  load_partition(id);
}

void consumer_group_impl::scan_next_slice(const continue_scan& scan) {
  if (scan.for_flow) {
    flow_.scan_slice([this](auto& progress) { add_candidate(progress); });
    return run_actions();
  }
  auto step = stored_.scan(
    identity_.queue_id, state_.scan_from(), candidate_scan::slice_rows,
    [this](auto& progress) { add_candidate(progress, true); });
  state_.scan_ended(step.next, step.done, context_->now());
  run_actions();
}

// -- label groups -------------------------------------------------------------

void consumer_group_impl::watch(const watch_queue& request) {
  last_used_ = context_->now();
  load_subscription();
  flow_.load();
  watchers_.add(request.listener);
  run_actions();
}

// -- time ---------------------------------------------------------------------

void consumer_group_impl::schedule_wakeup() {
  auto at = state_.next_wakeup();
  auto now = context_->now();
  if (at == 0 && pops_.empty() && before_subscription_.empty())
    at = last_used_ + context_->limits.idle_unload_us;
  if (at == 0 || (wakeup_at_ > now && wakeup_at_ <= at))
    return;
  wakeup_at_ = at;
  wake_at(self_, *context_, at);
}

void consumer_group_impl::wake(domain::time_us scheduled_at) {
  if (scheduled_at == wakeup_at_)
    wakeup_at_ = 0; // the wakeup may be early: see wake_at
  auto now = context_->now();
  if (scheduled_at == retry_busy_leases) {
    busy_retry_pending_ = false;
    state_.end_delays(now);
  }
  if (idle() && now - last_used_ >= context_->limits.idle_unload_us) {
    rest();
    last_used_ = now; // if refused, offer again after another idle period
  }
  run_actions();
}

void consumer_group_impl::passivate() {
  context_->consumers->remove(identity_.queue_id, self_, identity_.group);
  watchers_.on_unload(identity_.queue_id);
  self_->quit();
}

actor_status consumer_group_impl::inspect(bool detailed) const {
  actor_status out{!idle() || !flow_.can_unload(), last_used_};
  if (!detailed)
    return out;
  out.state.text("queue", identity_.queue)
    .text("consumerGroup", identity_.group);
  if (auto& current = subscription_.current())
    out.state.boolean("paused", current->paused)
      .text("where", current->where)
      .boolean("conflation", current->conflation);
  std::vector<inspection_fields> waiting;
  for (auto& [ticket, pop] : pops_) {
    if (waiting.size() == inspection_fields::list_max)
      break;
    waiting.push_back(inspection_fields{}
                        .id("requestId", pop.request.command->request_id)
                        .time("until", pop.request.deadline)
                        .number("claims", pop.granted.size()));
  }
  out.state.number("pops", pops_.size())
    .list("waiting", std::move(waiting))
    .number("partitionsReady", state_.candidates())
    .boolean("knowsAllPartitions", state_.scan_complete());
  return out;
}

/// The handler of a message that the registry has counted. The group is
/// unloaded only when both counts agree.
template <class Message>
auto counted(const std::shared_ptr<consumer_group_impl>& impl,
             void (consumer_group_impl::*handle)(Message&)) {
  return [impl, handle](Message& message) {
    impl->count_message();
    (*impl.*handle)(message);
  };
}

} // namespace

consumer_group_actor::behavior_type
consumer_group(consumer_group_actor::pointer self, context_ptr context,
               claim_router tenant_group, consumer_group_identity identity) {
  auto impl = std::make_shared<consumer_group_impl>(
    self, std::move(context), std::move(tenant_group), std::move(identity));
  impl->start();
  enable_inspection(self, impl.get());
  return {
    [impl](const applied& notification) { impl->on_applied(notification); },
    [impl](claim_reply& reply) { impl->take(reply); },
    [impl](const planned_append& next) { impl->on_planned_append(next); },
    [impl](serve_pop& pop) { impl->take(pop); },
    counted(impl, &consumer_group_impl::cancel),
    counted(impl, &consumer_group_impl::watch),
    counted(impl, &consumer_group_impl::on_queue_created),
    counted(impl, &consumer_group_impl::on_subscription_changed),
    counted(impl, &consumer_group_impl::on_queue_configured),
    [impl](const wake& alarm) { impl->wake(alarm.at); },
    [impl](const continue_scan& scan) { impl->scan_next_slice(scan); },
    counted(impl, &consumer_group_impl::on_flow_changing),
    counted(impl, &consumer_group_impl::report),
    [impl](const passivate&) { impl->passivate(); },
  };
}

} // namespace queen::actors
