#include "actors/tenant_group/leader_role.hpp"

#include "actors/domain/feature_levels.hpp"
#include "actors/domain/operations.hpp"
#include "actors/protocol/state_encryption.hpp"

namespace queen::actors {

error no_leader_error() {
  return {errc::no_leader,
          "the cluster has no leader; an election is in progress"};
}

leader_role::leader_role(tenant_group_actor::pointer self, context_ptr base,
                         domain::time_us event_retention_us)
  : self_(self), base_(std::move(base)),
    event_retention_us_(event_retention_us),
    leaderless_since_us_(base_->env->steady_us()) {}

bool leader_role::lead(const leading& start) {
  if (start.epoch <= last_ended_epoch_)
    return false;
  resign();
  auto context = std::make_shared<group_context>(*base_);
  context->epoch = start.epoch;
  context->consumers = start.consumers;
  auto& status = *base_->status;
  status.clock.start(*context->env, start.last_stamp, start.clock_lag_us,
                     context->level() >= feature::recorded_lag);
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
}

result<void> leader_role::check_allowed(const domain::command& command) const {
  if (base_->status->storage_full.load(std::memory_order_relaxed) &&
      domain::grows(command))
    return error{errc::storage_full,
                 "disk usage is above QUEEN_RAFT_DISK_HIGH_PCT"};
  return base_->check_format(command);
}

void leader_role::execute(request received) {
  auto allowed = check_allowed(*received.command);
  // An earlier attempt may have committed, and the sequencer then replays it.
  if (allowed ||
      (received.is_retry && sequencer_->find_stored_reply(*received.command)))
    return sequencer_->submit(std::move(received));
  received.client(allowed.reason());
}

} // namespace queen::actors
