#include "actors/tenant_group/leader_role.hpp"

#include "actors/domain/operations.hpp"
#include "actors/protocol/resend_record.hpp"
#include "actors/protocol/state_encryption.hpp"
#include "actors/protocol/tenant_guard.hpp"
#include "config/ensure.hpp"

#include <algorithm>
#include <chrono>

namespace queen::actors {

namespace {

// After this time, a held request finds out whether the handover has failed.
constexpr auto handover_recheck_interval = std::chrono::milliseconds(500);

bool adds_data(const domain::command& command) {
  const auto* batch = std::get_if<domain::commit_steps>(&command);
  if (!batch)
    return domain::grows(command);
  return std::any_of(batch->steps.begin(), batch->steps.end(),
                     [](const auto& step) { return domain::grows(step.body); });
}

bool concerns_every_group(const domain::command& command) {
  // A backup uses an empty read as its barrier in each group.
  if (const auto* read = std::get_if<domain::fetch_offsets>(&command))
    return read->entries.empty();
  return std::holds_alternative<domain::change_members>(command) ||
         std::holds_alternative<domain::raise_format>(command) ||
         std::holds_alternative<domain::enable_encryption>(command);
}

} // namespace

error no_leader_error() {
  return {errc::no_leader, "the cluster has no leader; an election is in "
                           "progress, or this node cannot reach a majority"};
}

leader_role::leader_role(tenant_group_actor::pointer self, context_ptr base,
                         domain::time_us event_retention_us)
  : self_(self), base_(std::move(base)),
    event_retention_us_(event_retention_us),
    leaderless_since_us_(base_->env->steady_us()) {}

bool leader_role::lead(const leading& start) {
  if (start.epoch <= last_ended_epoch_)
    return false;
  ENSURE(base_->level() >= serving_level);
  resign();
  auto context = std::make_shared<group_context>(*base_);
  context->epoch = start.epoch;
  context->consumers = start.consumers;
  auto& status = *base_->status;
  status.clock.start(*context->env, start.last_stamp, start.clock_lag_us);
  context->leading_since = context->now();
  load_encryption_switch(*context);
  sequencer_ = std::make_unique<sequencer>(self_, context, start, recent_,
                                           event_retention_us_);
  leader_ = base_->self;
  status.leads.store(true);
  return true;
}

void leader_role::follow(const following& change) {
  last_ended_epoch_ = std::max(last_ended_epoch_, change.epoch);
  resign();
  if (std::exchange(leader_, change.leader) != 0 && leader_ == 0)
    leaderless_since_us_ = base_->env->steady_us();
}

void leader_role::restart() {
  if (!sequencer_)
    return;
  const auto epoch = sequencer_->epoch();
  resign();
  leaderless_since_us_ = base_->env->steady_us();
  self_->send(base_->raft, restart_epoch{epoch});
}

void leader_role::resign() {
  base_->status->leads.store(false);
  base_->status->clock.stop();
  if (sequencer_)
    sequencer_->stop();
  sequencer_.reset();
  release_held();
}

// Resends of other requests call this too. Half the interval is the threshold
// because the timer and the environment may use different clocks.
void leader_role::release_overdue() {
  if (std::chrono::microseconds{base_->env->steady_us() - held_since_us_} >=
      handover_recheck_interval / 2)
    release_held();
}

void leader_role::release_held() {
  for (auto& client : std::exchange(held_, {}))
    client(no_leader_error());
}

// The next leader will accept what this one would have to reject.
bool leader_role::awaits_handover(const domain::command& command) const {
  const auto& status = *base_->status;
  return status.storage_full.load(std::memory_order_relaxed) &&
         status.can_hand_over.load() && adds_data(command);
}

result<void> leader_role::check_tenant(const domain::command& command,
                                       raft::node_id origin) const {
  if (!base_->tenants || concerns_every_group(command))
    return {};
  const auto tenant =
    std::visit([](const auto& body) { return body.tenant; }, command);
  return base_->tenants->check_request(tenant, base_->group,
                                       origin != 0 ? origin : base_->self);
}

result<void> leader_role::check_allowed(const domain::command& command) const {
  if (base_->status->storage_full.load(std::memory_order_relaxed) &&
      domain::grows(command))
    return error{errc::storage_full,
                 "disk usage is above QUEEN_RAFT_DISK_HIGH_PCT"};
  return {};
}

void leader_role::execute(request received, raft::node_id origin) {
  if (auto placed = check_tenant(*received.command, origin); !placed)
    return received.client(placed.reason());
  if (awaits_handover(*received.command)) {
    if (held_.empty()) {
      held_since_us_ = base_->env->steady_us();
      self_->delayed_send(self_, handover_recheck_interval, resend_requests{});
    }
    return held_.push_back(std::move(received.client));
  }
  // The attempts of a call can arrive in any order.
  received.is_retry = received.is_retry || received.call_attempt != 0;
  auto allowed = check_allowed(*received.command);
  // An earlier attempt may have committed, and the sequencer then replays it.
  if (allowed ||
      (received.is_retry &&
       (sequencer_->find_stored_reply(*received.command) ||
        resend_record{base_, received}.find(resend_record::stage::partial))))
    return sequencer_->submit(std::move(received));
  received.client(allowed.reason());
}

} // namespace queen::actors
