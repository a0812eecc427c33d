#include "actors/tenant_group/pop_router.hpp"

#include "actors/domain/stored_rows.hpp"
#include "actors/kv/kv_state.hpp"
#include "actors/protocol/reply_details.hpp"
#include "actors/query/queries.hpp"
#include "actors/tenant_group/encryption_admin.hpp"
#include "actors/tenant_group/once_markers.hpp"
#include "actors/tenant_group/reply_hooks.hpp"

#include <chrono>

namespace queen::actors {

namespace {

// What the consumer group adds to the first reply.
void add_group_settings(const persistence::store& store, const domain::pop& pop,
                        domain::pop_reply& batch) {
  const auto& name = batch.partitions.front().queue;
  if (const auto group =
        stored_subscription(store, pop.tenant, name, pop.group)) {
    if (group->conflation || pop.conflation)
      batch.conflates = group->conflation;
    batch.filters = !group->where.empty();
  }
  const auto queue = domain::read_row<domain::queue_record>(
    store, domain::key::queue(pop.tenant, name));
  if (pop.autopilot && queue && queue->options.unordered)
    batch.partitions_max = std::min(pop.batch, domain::pop_partitions_max);
}

} // namespace

void read_partition_state(const persistence::store& store, domain::time_us now,
                          const domain::pop& pop, domain::pop_reply& batch) {
  if (pop.state_namespace.empty())
    return;
  batch.state.reserve(batch.partitions.size());
  for (auto& popped : batch.partitions) {
    auto row = domain::read_row<domain::kv_row>(
      store,
      domain::key::kv(pop.tenant, pop.state_namespace, popped.partition));
    if (row && alive(*row, now))
      batch.state.push_back({std::move(row->value), row->version});
    else
      batch.state.emplace_back();
  }
}

std::optional<domain::reply> find_leased_batch(const group_context& context,
                                               const domain::pop& pop) {
  auto stored = queries::find_stored_pop(*context.store, context.now(), pop);
  auto batch = stored ? std::get_if<domain::pop_reply>(&*stored) : nullptr;
  if (!batch)
    return stored;
  read_partition_state(*context.store, context.now(), pop, *batch);
  if (!pop.name.nil())
    add_group_settings(*context.store, pop, *batch);
  if (!can_reply_with_details(context))
    for (auto& popped : batch->partitions)
      popped.retries.reset();
  if (!can_mark_expiry(context))
    for (auto& popped : batch->partitions)
      popped.after_expiry = false;
  return stored;
}

// -- pops ---------------------------------------------------------------------

// The reply comes when the lease's entry has applied. All steps under earlier
// leases precede that entry in the log, so the state includes them.
domain::reply_to pop_router::with_completion(const pop_ptr& pop,
                                             domain::reply_to client) {
  if (pop->state_namespace.empty() && pop->once_field.empty() &&
      !leases_->in_use())
    return client;
  return on_reply([context = context_, leases = leases_, pop,
                   client = std::move(client)](domain::reply reply) {
    if (auto batch = std::get_if<domain::pop_reply>(&reply)) {
      read_partition_state(*context->store, context->now(), *pop, *batch);
      read_once_markers(*context->store, context->now(), *pop, *batch);
      if (leases->in_use())
        leases->record(pop->tenant, *batch);
    }
    client(std::move(reply));
  });
}

void pop_router::serve(const pop_ptr& pop, domain::reply_to client,
                       std::vector<released_partition> released,
                       sync_hold_ptr hold) {
  if (!admit_auto_ack(*context_->store, *pop, client))
    return;
  serve_pop message{pop, with_completion(pop, std::move(client)),
                    context_->now() + int64_t{pop->timeout_ms} * 1000};
  message.released = std::move(released);
  message.hold = std::move(hold);
  if (auto queue = pop->autopilot && pop->queue
                     ? queues_.find(pop->tenant, *pop->queue)
                     : nullptr)
    message.queue_is_unordered = queue->record.options.unordered;
  if (context_->env->manual() && pop->wait) {
    message.deadline = INT64_MAX;
    self_->delayed_send(self_, std::chrono::milliseconds(pop->timeout_ms),
                        pop_timed_out{context_->epoch, pop});
  }
  if (pop->queue)
    registry_.consumer_group(pop->tenant, *pop->queue, pop->group)
      .send_or_call(dispatch_table(), self_, std::move(message));
  else
    registry_.label_group(pop->tenant, {pop->name_space, pop->task}, pop->group)
      .send(self_, std::move(message));
}

bool pop_router::cancel(const domain::pop& pop, const domain::reply_to& done) {
  cancel_pop message{pop.request_id, done};
  if (pop.queue)
    return registry_.send_to_group(pop.tenant, *pop.queue, pop.group,
                                   std::move(message));
  return registry_.send_to_label_group(pop.tenant, {pop.name_space, pop.task},
                                       pop.group, std::move(message));
}

const dispatch_table_ptr& pop_router::dispatch_table() const {
  return context_->lanes.of(lane_role::tenant_group, context_->group)
    .dispatch_table;
}

// -- requests of consumer groups ----------------------------------------------

std::shared_ptr<const void>
pop_router::block_claims(domain::partition_id partition) {
  std::erase_if(blocked_, [](auto& entry) { return entry.second.expired(); });
  auto token = blocked_[partition].lock();
  if (!token)
    blocked_[partition] = token = std::make_shared<char>();
  return token;
}

bool pop_router::meets_trim(const route_claim& claims,
                            domain::partition_id partition) const {
  const auto trim = trims_.find(partition);
  if (trim == trims_.end() || claims.request.is_probe())
    return false;
  const auto cursor = domain::read_row<domain::cursor_record>(
    *context_->store,
    domain::key::cursor(claims.queue, claims.group, partition));
  return (cursor ? cursor->cursor : 0) < trim->second;
}

// Such a claim cannot wait, because the deletion needs the leases that its pop
// has already reserved.
bool pop_router::pin_claim(const route_claim& claims,
                           const domain::queue_record& queue, row_pins& pins) {
  for (const auto& key : {lock_key::claims(queue.id, claims.group),
                          lock_key::all_claims(queue.tenant, claims.group)}) {
    if (locks_.is_locked(key) && !claims.request.is_probe())
      return false;
    pins.push_back(locks_.pin(key));
  }
  if (claims.subscribes)
    pins.push_back(locks_.pin(lock_key::queue(queue.tenant, queue.name)));
  return true;
}

void pop_router::resume_claims() {
  trims_.clear();
  for (const auto& claims : std::exchange(deferred_, {}))
    route(claims);
}

void pop_router::route(const route_claim& claims) {
  for (const auto& target : claims.targets) {
    if (meets_trim(claims, target.partition))
      deferred_.emplace_back(claims).targets = {target};
    else
      route(claims, target);
  }
}

void pop_router::route(const route_claim& claims, const claim_target& target) {
  auto message = claims.request;
  const auto decline = [&](claim_outcome outcome) {
    self_->send(message.claimant,
                message.reply(target.partition, std::move(outcome)));
  };
  if (const auto block = blocked_.find(target.partition);
      block != blocked_.end() && !block->second.expired() &&
      !message.is_probe())
    return decline(claims::lease_busy{});
  auto queue = queues_.by_id(claims.queue);
  if (queue && !pin_claim(claims, queue->record, message.pins))
    return decline(claims::lease_busy{});
  // Without an actor, no push is in flight, and the lease can read the store.
  // An actor is worth loading only if more batches follow.
  const bool reads_store =
    queue && (queue->record.options.unordered || target.is_last_batch) &&
    !registry_.tables().partitions_by_id.contains(target.partition) &&
    !registry_.is_removed(target.partition);
  auto partition = queue && !reads_store
                     ? registry_.partition(*queue, target.partition)
                     : std::nullopt;
  if (!partition && !reads_store)
    return decline(claims::nothing_pending{}); // it has been deleted
  message.sequence = log_.next_sequence();
  if (partition)
    message.partition = std::move(partition->actor);
  message.options = queue->record.options;
  message.now = context_->now();
  registry_.lease(*queue, target.partition, claims.group)
    .send_or_call(dispatch_table(), self_, std::move(message));
}

void pop_router::route(route_to_queue routed) {
  auto queue = queues_.by_id(routed.queue);
  auto pop = std::get_if<serve_pop>(&routed.message);
  // The label group may not know yet that the queue was deleted or relabelled.
  const bool matches =
    queue &&
    (!pop || selector_matches({pop->command->name_space, pop->command->task},
                              labels_of(queue->record)));
  if (matches) {
    if (pop)
      pop->queue_is_unordered = queue->record.options.unordered;
    auto group = registry_.consumer_group(queue->record.tenant,
                                          queue->record.name, routed.group);
    std::visit(
      [&](auto& message) { std::move(group).send(self_, std::move(message)); },
      routed.message);
  } else if (pop) {
    self_->send(routed.label_group,
                pop_finished{pop->command->request_id, false});
  }
}

// Sent from the same actor as the notifications of changes, so the label group
// receives both in order.
void pop_router::list(const list_labelled& query) {
  constexpr size_t names_per_slice = 4096; // less than a millisecond
  registry_.send_to_label_group(
    query.tenant, query.selector, query.group,
    queues_listed{queues_.labelled(query.tenant, query.selector, query.after,
                                   names_per_slice)});
}

} // namespace queen::actors
