#include "actors/tenant_group/pop_router.hpp"

#include "actors/consumer_group/readers.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/kv/kv_state.hpp"
#include "actors/protocol/older_sdks.hpp"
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

/// A new subscription by labels joins all matching queues at once. The default
/// group has none, and is checked when it reaches a queue.
result<void> check_labelled_start(const group_context& context,
                                  queue_table& queues, const domain::pop& pop) {
  if (pop.queue || pop.group == domain::queue_mode_group || states_start(pop) ||
      context.level() < feature::lossless_groups)
    return {};
  const labels selector{pop.name_space, pop.task};
  if (stored_subscription(*context.store, pop.tenant, name_of(selector),
                          pop.group))
    return {};
  for (const auto id :
       queues.labelled(pop.tenant, selector, std::nullopt, SIZE_MAX).queues)
    TRY(check_start(*context.store, queues.by_id(id)->record, pop));
  return {};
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
  if (auto served = check_sdk(*pop, context_->level()); !served)
    return client(served.reason());
  if (auto start = check_labelled_start(*context_, queues_, *pop); !start)
    return log_.reply_after_barrier(std::move(client), start.reason());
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

void pop_router::route(const route_claim& claims) {
  for (const auto& target : claims.targets)
    route(claims, target);
}

void pop_router::defer(const route_claim& claims, const claim_target& target,
                       const lock_key& key) {
  auto single = claims;
  single.targets = {target};
  locks_.wait(key, [this, single = std::move(single)] { route(single); });
}

void pop_router::route(const route_claim& claims, const claim_target& target) {
  auto message = claims.request;
  const auto decline = [&](claim_outcome outcome) {
    self_->send(message.claimant,
                message.reply(target.partition, std::move(outcome)));
  };
  auto queue = queues_.by_id(claims.queue);
  if (!queue)
    return decline(claims::nothing_pending{});
  auto decision = gate_.decide(claims, queue->record, target.partition);
  if (const auto* deferred = std::get_if<claim_gate::deferred>(&decision))
    return defer(claims, target, deferred->key);
  if (std::holds_alternative<claim_gate::declined>(decision))
    return decline(claims::lease_busy{});
  message.pins = std::move(std::get<claim_gate::admitted>(decision).pins);
  // Without an actor, no push is in flight, and the lease can read the store.
  // An actor is worth loading only if more batches follow.
  const bool reads_store =
    (queue->record.options.unordered || target.is_last_batch) &&
    !registry_.tables().partitions_by_id.contains(target.partition) &&
    !registry_.is_removed(target.partition);
  auto partition =
    !reads_store ? registry_.partition(*queue, target.partition) : std::nullopt;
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
