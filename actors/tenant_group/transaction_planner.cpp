#include "actors/tenant_group/transaction_planner.hpp"

#include "actors/dead_letter/replay_transaction.hpp"
#include "actors/domain/stored_rows.hpp"
#include "actors/lease/lease_state.hpp"
#include "actors/protocol/attempt_fences.hpp"
#include "actors/protocol/disturbed_runs.hpp"
#include "actors/tenant_group/audit_events.hpp"
#include "actors/tenant_group/job_locks.hpp"
#include "actors/tenant_group/job_names.hpp"
#include "actors/tenant_group/reply_hooks.hpp"
#include "actors/timer_wheel/job_duplicates.hpp"

#include <algorithm>
#include <numeric>

namespace queen::actors {

namespace {

// The slot of an unknown partition on a route that reports each item.
constexpr uint32_t no_slot = UINT32_MAX;

item_list all_items(size_t count) {
  item_list items(count);
  std::iota(items.begin(), items.end(), 0);
  return items;
}

} // namespace

std::vector<domain::uuid> leases_to_find(const domain::transaction& command) {
  if (command.required_leases.empty())
    return {};
  std::set<std::string_view> fenced;
  for (auto& ack : command.acks)
    if (ack.lease_id)
      fenced.insert(*ack.lease_id);
    else if (command.required_leases.size() == 1)
      return {};
  std::vector<domain::uuid> leases;
  for (auto& text : command.required_leases)
    if (auto id = domain::parse_uuid(text); id && !fenced.contains(text))
      leases.push_back(*id);
  std::sort(leases.begin(), leases.end());
  leases.erase(std::unique(leases.begin(), leases.end()), leases.end());
  return leases;
}

std::optional<lock_key>
transaction_planner::blocking_key(const domain::transaction& command) {
  auto& queues = parts_.queues.table();
  if (const auto key = find_blocking_key(command, queues, parts_.locks))
    return key;
  return job_locks{command, queues, *parts_.context->store}.blocking_key(
    parts_.locks);
}

std::optional<error>
transaction_planner::refusal_of(const domain::transaction& command) {
  if (status_of_attempt(*parts_.context, command.key_id, command.attempt) !=
      attempt_status::current)
    return superseded_error();
  if (is_overdue_repeat(*parts_.context, command.attempt))
    return superseded_error();
  for (const auto& name : command.required_queues)
    if (auto exists = parts_.queues.table().require(command.tenant, name);
        !exists)
      return exists.reason();
  return std::nullopt;
}

transaction_planner::progress
transaction_planner::begin(transaction_ptr command, domain::reply_to client) {
  auto draft = parts_.launcher.new_draft(command, std::move(client));
  auto& plan = *draft.plan;
  pin_rows(*command, parts_.queues.table(), parts_.locks, plan.pins);
  const auto& store = *parts_.context->store;
  job_locks{*command, parts_.queues.table(), store}.pin(parts_.locks,
                                                        plan.pins);
  const auto* source =
    command->removed.empty()
      ? nullptr
      : parts_.queues.table().by_id(command->removed.front().queue);
  if (source && command->is_replay())
    if (auto limited =
          queries::without_cancelled_groups(store, *command, source->record))
      command = std::move(limited);
  for (const auto& mark :
       mark_disturbed_runs(store, *command, source ? &source->record : nullptr))
    plan.preamble.push_back(parts_.log.record(command->tenant, mark));
  if (auto due = with_due_message(*command, *parts_.context->store, plan.now))
    command = std::move(due);
  if (auto sorted = with_sorted_leases(*command))
    command = std::move(sorted);
  auto fired =
    manual_fires_.with_messages(*command, *parts_.context->store, plan.now);
  if (fired)
    command = fired;
  if (command->audit_event)
    plan.preamble.push_back(
      parts_.log.record(command->tenant, *command->audit_event));
  if (fired || (!command->kv.empty() && events::is_event(command->kv.back())))
    command = extract_events(*command, fired != nullptr, plan.preamble);
  const auto named = with_job_partitions(*command, parts_.queues.table());
  if (named)
    command = named;
  if (!command->removed.empty())
    plan.preamble.emplace_back(domain::erase_dead_letters{command->removed});
  plan.command = command;
  progress state{std::move(command), std::move(draft)};
  state.pushes_jobs_ = named != nullptr;
  state.required_ = leases_to_find(*state.command_);
  return state;
}

// Other nodes, of any release, send audit events as the last KV operations. No
// participant votes on those.
transaction_ptr transaction_planner::extract_events(
  const domain::transaction& command, bool fires_timers,
  std::vector<domain::effect>& effects) const {
  auto stripped = std::make_shared<domain::transaction>(command);
  auto& kv = stripped->kv;
  for (; !kv.empty() && events::is_event(kv.back()); kv.pop_back())
    effects.push_back(parts_.log.record(command.tenant, kv.back()));
  // A timer that does not exist has no message id, and does not fire.
  for (auto& op : command.timers)
    if (fires_timers && op.manual && op.fire && !op.message_id.nil())
      effects.push_back(
        parts_.log.record(command.tenant, to_audit_event(command, op)));
  return stripped;
}

bool transaction_planner::plan_slice(progress& state) {
  const auto& command = *state.command_;
  auto limit = state.draft_.size() + parts_.context->limits.slices.participants;
  auto has_capacity = [&] { return state.draft_.size() < limit; };
  while (state.next_ack_ < command.acks.size()) {
    if (!has_capacity())
      return false;
    add_ack(state, state.next_ack_++);
  }
  for (; !state.required_.empty(); state.required_.pop_back()) {
    if (!has_capacity())
      return false;
    add_required_lease(state, state.required_.back());
    --limit; // the lookup takes time even if it finds nothing
  }
  while (state.next_push_ < command.pushes.size()) {
    if (!has_capacity())
      return false;
    add_push(state, state.next_push_++);
  }
  finish(state);
  return true;
}

// All acks of a (partition, group) go to one lease, in any order.
void transaction_planner::add_ack(progress& state, uint32_t item) {
  const auto& command = *state.command_;
  auto& draft = state.draft_;
  auto& ack = command.acks[item];
  bool known = item > 0 && ack.partition == command.acks[item - 1].partition &&
               ack.group == command.acks[item - 1].group;
  if (!known && command.acks.size() + state.required_.size() > 1) {
    auto [found, inserted] =
      state.lease_slots_.try_emplace({ack.partition, ack.group}, draft.size());
    state.previous_slot_ = found->second;
    known = !inserted;
  }
  if (known) {
    if (state.previous_slot_ != no_slot)
      draft.plan->participants[state.previous_slot_].items.push_back(item);
    return;
  }
  auto queue = parts_.queues.owner(command.tenant, ack.partition);
  if (!queue && command.kind != domain::request_kind::transaction) {
    state.previous_slot_ = no_slot;
    state.lease_slots_[{ack.partition, ack.group}] = no_slot;
    return;
  }
  participant_plan participant{participant_kind::lease, {item}};
  if (!queue)
    return draft.add_rejection(std::move(participant),
                               domain::abort_reason::rejected_ack,
                               "unknown partition");
  if (draft.first_partition == 0)
    draft.first_partition = ack.partition;
  draft.add(std::move(participant),
            parts_.registry.lease(*queue, ack.partition, ack.group),
            queue->record.options);
}

// The lease's partitions vote, so that it cannot change hands before the
// transaction is logged.
void transaction_planner::add_required_lease(progress& state,
                                             const domain::uuid& lease) {
  const auto& command = *state.command_;
  const auto& store = *parts_.context->store;
  // A dry run lists the participants, so it must not get released partitions.
  auto held = command.explain
                ? scan_lease(store, command.tenant, lease)
                : parts_.leases.find(store, command.tenant, lease);
  auto& group = *state.lease_groups_.insert(std::move(held.group)).first;
  for (auto partition : held.partitions) {
    auto queue = parts_.queues.owner(command.tenant, partition);
    if (!queue || state.lease_slots_.contains({partition, group}))
      continue;
    auto name = std::to_string(partition).append("/").append(group);
    state.lease_slots_[{partition, group}] = state.draft_.add(
      {participant_kind::lease, {}, std::move(name)},
      parts_.registry.lease(*queue, partition, group), queue->record.options);
  }
}

/// If it does, this adds its result. The job has no partition that could vote.
bool transaction_planner::repeats_scheduled_job(progress& state,
                                                uint32_t item) {
  const auto& command = *state.command_;
  const auto& push = command.pushes[item];
  auto& queues = parts_.queues.table();
  const auto* queue = queues.find(command.tenant, push.queue);
  if (!queue || queues.erasing(command.tenant, push.queue))
    return false;
  const auto original = find_scheduled_job(*parts_.context->store, command,
                                           push, queue->record.options);
  if (!original)
    return false;
  if (command.kind == domain::request_kind::transaction)
    state.draft_.add_rejection(
      {participant_kind::partition, {item}}, domain::abort_reason::duplicate,
      "QDUP transactionId '" + push.transaction_id +
        "' is already scheduled in queue '" + push.queue + "' as job '" +
        push.partition + "'");
  else
    state.draft_.add_duplicate(item, *original);
  state.previous_slot_ = no_slot;
  return true;
}

void transaction_planner::add_push(progress& state, uint32_t item) {
  if (state.pushes_jobs_ && repeats_scheduled_job(state, item))
    return;
  const auto& command = *state.command_;
  auto& draft = state.draft_;
  auto& push = command.pushes[item];
  bool known = item > 0 && state.previous_slot_ != no_slot &&
               push.partition == command.pushes[item - 1].partition &&
               push.queue == command.pushes[item - 1].queue;
  if (!known && command.pushes.size() > 1) {
    auto [found, inserted] = state.partition_slots_.try_emplace(
      {push.queue, push.partition}, draft.size());
    state.previous_slot_ = found->second;
    known = !inserted;
  }
  if (known)
    return draft.plan->participants[state.previous_slot_].items.push_back(item);
  participant_plan participant{participant_kind::partition, {item}};
  if (push.partition.size() > domain::name_bytes_max && !push.exact_partition)
    if (const auto* target =
          parts_.queues.table().find(command.tenant, push.queue);
        target && target->record.options.unordered)
      return draft.add_rejection(
        std::move(participant), domain::abort_reason::name_too_long,
        "in an unordered queue, a job's partition and transactionId together "
        "must be shorter than " +
          std::to_string(domain::name_bytes_max) + " bytes");
  if (push.queue.size() > domain::name_bytes_max ||
      push.partition.size() > domain::name_bytes_max)
    return draft.add_rejection(
      std::move(participant), domain::abort_reason::name_too_long,
      "a queue or partition name is over " +
        std::to_string(domain::name_bytes_max) + " bytes");
  auto& queue = parts_.queues.ensure(command.tenant, push.queue);
  const bool full =
    queue.record.options.max_stored_bytes != 0 && is_full(state, queue.record);
  // Duplicates need no room, and only their partition can recognize them.
  if (full && !may_have_partition(queue.record.id, push.partition))
    return draft.add_rejection(std::move(participant),
                               domain::abort_reason::queue_full,
                               domain::queue_full_message(push.queue));
  if (!queue.stored && state.created_queues_.insert(queue.record.id).second) {
    ++queue.creators;
    draft.plan->preamble.emplace_back(domain::put_queue{queue.record, true});
  }
  auto partition = parts_.registry.partition(queue, push.partition);
  if (auto& pins = draft.plan->pins; !partition.was_stored)
    if (auto pin = queue.new_partitions.pin();
        pins.empty() || pins.back() != pin)
      pins.push_back(std::move(pin));
  if (draft.first_partition == 0)
    draft.first_partition = partition.id;
  draft.add(std::move(participant), std::move(partition.actor),
            queue.record.options);
  draft.prepares.back().message.queue_full = full;
  if (state.acks_for_next_pop(partition.id)) {
    draft.prepares.back().message.pop_follows = true;
    draft.plan->refilled.push_back(partition.id);
  }
}

bool transaction_planner::progress::acks_for_next_pop(
  domain::partition_id partition) const {
  if (!next_pop_ || command_->acks.empty())
    return false;
  const auto& first = command_->acks.front(); // a single ack has no slot
  return (first.partition == partition && first.group == next_pop_->group) ||
         lease_slots_.contains({partition, next_pop_->group});
}

bool transaction_planner::may_have_partition(domain::queue_id queue,
                                             const std::string& name) const {
  return parts_.registry.tables().partitions.contains(
           directory::partition_key(queue, name)) ||
         parts_.context->store->get(domain::key::partition_by_name(queue, name))
           .has_value();
}

void transaction_planner::count_if_rejected(
  progress& state, const domain::queue_record& queue) const {
  auto& plan = *state.draft_.plan;
  plan.client =
    on_reply([context = parts_.context,
              series = queue_counters::series{queue.tenant, queue.name},
              client = std::move(plan.client)](domain::reply reply) {
      const auto* outcome = std::get_if<domain::transaction_reply>(&reply);
      if (outcome && outcome->reason == domain::abort_reason::queue_full)
        context->status->queue_full.add(series, 1);
      client(std::move(reply));
    });
}

// A transaction that completes a message of the queue is let through, so that
// workers can drain it.
bool transaction_planner::is_full(progress& state,
                                  const domain::queue_record& queue) {
  const auto& command = *state.command_;
  auto [known, inserted] = state.full_queues_.try_emplace(queue.id, false);
  if (!inserted)
    return known->second;
  const auto accounts = domain::read_row<domain::queue_accounts>(
    *parts_.context->store, domain::key::accounts(queue.id));
  const auto completes = [&](const domain::ack_item& ack) {
    auto owner = ack.status == domain::ack_status::completed
                   ? parts_.queues.owner(command.tenant, ack.partition)
                   : nullptr;
    return owner && owner->record.id == queue.id;
  };
  known->second =
    accounts && accounts->knows_bytes() &&
    accounts->stored_bytes >= queue.options.max_stored_bytes &&
    std::none_of(command.acks.begin(), command.acks.end(), completes);
  if (known->second && !command.explain)
    count_if_rejected(state, queue);
  return known->second;
}

void transaction_planner::add_timers(progress& state) {
  const auto& command = *state.command_;
  if (auto item = find_overlong_timer(command, parts_.queues.table()))
    return state.draft_.add_rejection(
      {participant_kind::timer_wheel, {*item}},
      domain::abort_reason::name_too_long,
      "in an unordered queue, a timer's partition and txn together must be "
      "shorter than " +
        std::to_string(domain::name_bytes_max) + " bytes");
  domain::queue_options options;
  options.encryption_enabled =
    std::any_of(command.timers.begin(), command.timers.end(), [&](auto& op) {
      const auto* queue = parts_.queues.table().find(command.tenant, op.queue);
      return op.kind != domain::timer_op_kind::cancel && queue &&
             queue->record.options.encryption_enabled;
    });
  state.draft_.add(
    {participant_kind::timer_wheel, all_items(command.timers.size())},
    parts_.registry.timer_wheel(), options);
}

void transaction_planner::report_reused_names(progress& state) const {
  auto& plan = *state.draft_.plan;
  plan.client = on_reply(
    [context = parts_.context, log = reused_names_, command = state.command_,
     client = std::move(plan.client)](domain::reply reply) {
      const auto* outcome = std::get_if<domain::transaction_reply>(&reply);
      if (outcome && outcome->reason == domain::abort_reason::none)
        log->report(*context, *command, *outcome);
      client(std::move(reply));
    });
}

void transaction_planner::finish(progress& state) {
  const auto& command = *state.command_;
  auto& draft = state.draft_;
  if (!command.kv.empty())
    draft.add({participant_kind::kv, all_items(command.kv.size())},
              parts_.registry.kv(command.tenant));
  if (!command.timers.empty())
    add_timers(state);
  if (reused_name_log::concerns(command, state.pushes_jobs_))
    report_reused_names(state);
  if (auto& created = state.created_queues_; !created.empty())
    draft.plan->client = notify_before_reply(
      parts_.self,
      queue_creator_finished{parts_.context->epoch,
                             {created.begin(), created.end()}},
      std::move(draft.plan->client));
}

transaction_draft
transaction_planner::plan_extension(const extend_lease_ptr& command,
                                    domain::reply_to client) {
  auto draft = parts_.launcher.new_draft(command, std::move(client));
  auto id = domain::parse_uuid(command->lease_id);
  if (!id)
    return draft;
  const auto& store = *parts_.context->store;
  // The lease of an undelivered batch may never have been recorded.
  auto held = command->seconds == 0u
                ? scan_lease(store, command->tenant, *id)
                : parts_.leases.find(store, command->tenant, *id);
  for (auto partition : held.partitions) {
    auto queue = parts_.queues.owner(command->tenant, partition);
    if (!queue)
      continue;
    if (draft.first_partition == 0)
      draft.first_partition = partition;
    draft.add({participant_kind::lease, {draft.size()}},
              parts_.registry.lease(*queue, partition, held.group),
              queue->record.options);
  }
  return draft;
}

} // namespace queen::actors
