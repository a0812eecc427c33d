#include "actors/tenant_group/transaction_launcher.hpp"

#include "actors/runtime/lane_actor.hpp"
#include "actors/tenant_group/reply_hooks.hpp"
#include "config/ensure.hpp"

#include <algorithm>

namespace queen::actors {

namespace {

/// Whether the votes of KV and the timer wheel may take long. They then run as
/// separate activations, between which the scheduler can yield.
bool has_long_votes(const voted_command& command) {
  constexpr size_t short_operations_max = 8;
  const auto* transaction = std::get_if<transaction_ptr>(&command);
  if (!transaction)
    return false;
  const auto& kv = (*transaction)->kv;
  return kv.size() + (*transaction)->timers.size() > short_operations_max ||
         std::any_of(kv.begin(), kv.end(), [](const auto& op) {
           return op.lock || op.kind == domain::kv_op_kind::get_prefix ||
                  op.kind == domain::kv_op_kind::get_many;
         });
}

} // namespace

uint32_t transaction_draft::add(participant_plan participant,
                                pinned<participant_actor> actor,
                                const domain::queue_options& options) {
  auto& [recipient, message] = prepares.emplace_back();
  recipient = std::move(actor).address(message);
  message.slot = size();
  message.options = options;
  plan->participants.push_back(std::move(participant));
  plan->actors.push_back(recipient);
  return message.slot;
}

void transaction_draft::add_rejection(participant_plan participant,
                                      domain::abort_reason reason,
                                      std::string error) {
  auto& rejection = rejections.emplace_back();
  rejection.sequence = plan->sequence;
  rejection.slot = size();
  rejection.reason = reason;
  rejection.error = std::move(error);
  rejection.failed_item = participant.items.front();
  plan->participants.push_back(std::move(participant));
  plan->actors.emplace_back();
}

void transaction_draft::add_duplicate(uint32_t item,
                                      const domain::uuid& original) {
  add_rejection({participant_kind::partition, {item}},
                domain::abort_reason::none, {});
  rejections.back().pushes.push_back(
    {.duplicate = true, .message_id = original});
}

transaction_launcher::transaction_launcher(
  tenant_group_actor::pointer self, context_ptr context, leader_log& log,
  std::shared_ptr<recent_transactions> recent)
  : self_(self), context_(std::move(context)), log_(log),
    recent_(std::move(recent)) {
  while (pools_.size() < context_->lanes.count())
    pools_.push_back(std::make_shared<transaction_pool>());
}

transaction_draft transaction_launcher::new_draft(voted_command command,
                                                  domain::reply_to client) {
  auto plan = std::make_shared<transaction_plan>();
  plan->sequence = log_.next_sequence();
  plan->command = std::move(command);
  plan->now = context_->now();
  plan->client = std::move(client);
  size_t usual_participants = 2; // a lease and a partition
  if (const auto* body = std::get_if<transaction_ptr>(&plan->command))
    usual_participants +=
      ((*body)->kv.empty() ? 0 : 1) + ((*body)->timers.empty() ? 0 : 1);
  plan->participants.reserve(usual_participants);
  transaction_draft draft{std::move(plan)};
  draft.prepares.reserve(usual_participants);
  return draft;
}

void transaction_launcher::launch(transaction_draft draft) {
  if (draft.size() == 0)
    return finish_without_votes(*draft.plan);
  auto coordinator = take_coordinator(draft.first_partition);
  send_prepares(std::move(draft), coordinator);
}

void transaction_launcher::launch_in_series(transaction_draft draft,
                                            transaction_actor& coordinator) {
  if (draft.size() == 0) // only pushes without items
    return finish_without_votes(*draft.plan);
  if (!coordinator)
    coordinator = take_coordinator(draft.first_partition);
  draft.plan->in_series = true;
  send_prepares(std::move(draft), coordinator);
}

void transaction_launcher::end(const transaction_actor& coordinator,
                               end_series message) {
  send_or_call(own_lane().dispatch_table, self_, coordinator,
               std::move(message));
}

const lane& transaction_launcher::own_lane() const {
  return context_->lanes.of(lane_role::tenant_group, context_->group);
}

// The coordinator runs in the lane of the first participant.
transaction_actor
transaction_launcher::take_coordinator(domain::partition_id partition) {
  auto& target = partition == 0
                   ? own_lane()
                   : context_->lanes.of_partition(context_->group, partition);
  auto& pool = pools_[target.number];
  if (auto idle = pool->take())
    return idle;
  auto behavior = [context = context_, pool = std::weak_ptr{pool},
                   recent = recent_, table = target.dispatch_table](auto self) {
    return transaction_behavior(self, context, pool, recent, table);
  };
  auto coordinator =
    self_->spawn<lane_actor<transaction_actor>, caf::monitored>(
      target.number, std::move(behavior));
  coordinators_.add(coordinator);
  return coordinator;
}

void transaction_launcher::finish_without_votes(transaction_plan& plan) {
  transaction_state state{plan.command, {}, {}};
  const bool commits = state.decide().commit; // a required lease may be lost
  auto reply = state.reply(nullptr);
  plan.client = holding(std::move(plan.pins), std::move(plan.client));
  if (plan.record_reply && !plan.preamble.empty())
    plan.record_reply(plan.preamble, reply);
  if (!commits || plan.preamble.empty())
    log_.reply_after_barrier(std::move(plan.client), std::move(reply));
  else
    log_.append(std::move(plan.preamble), std::move(plan.client),
                std::move(reply));
}

// All prepares leave before the next command starts, so all participants see
// transactions in one order.
void transaction_launcher::send_prepares(transaction_draft draft,
                                         const transaction_actor& coordinator) {
  const auto& plan = *draft.plan;
  // Every participant votes once, and all see transactions in one order.
  ENSURE(draft.prepares.size() + draft.rejections.size() == draft.size());
  ENSURE(plan.sequence > last_launched_);
  last_launched_ = plan.sequence;
  for (auto& [recipient, message] : draft.prepares) {
    message.sequence = plan.sequence;
    message.command = plan.command;
    message.items = plan.participants[message.slot].items;
    message.now = plan.now;
    message.in_series = plan.in_series;
    message.collector = coordinator;
  }
  const bool long_votes = has_long_votes(plan.command);
  // The plan belongs to the coordinator from here on.
  const auto& table = own_lane().dispatch_table;
  send_or_call(table, self_, coordinator,
               begin_transaction{std::move(draft.plan)});
  for (auto& rejection : draft.rejections)
    send_or_call(table, self_, coordinator, std::move(rejection));
  for (auto& [recipient, message] : draft.prepares) {
    if (long_votes)
      self_->send(recipient, std::move(message));
    else
      send_or_call(table, self_, recipient, std::move(message));
  }
}

} // namespace queen::actors
