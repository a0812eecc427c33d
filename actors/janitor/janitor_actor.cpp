#include "actors/janitor/janitor_actor.hpp"

#include "actors/domain/feature_levels.hpp"
#include "actors/janitor/janitor_state.hpp"
#include "actors/janitor/tally_planner.hpp"
#include "actors/protocol/own_entries.hpp"
#include "actors/protocol/payload_encryption.hpp"
#include "actors/runtime/inspection.hpp"

#include <caf/send.hpp>

#include <algorithm>
#include <chrono>

namespace queen::actors {

namespace {

class janitor_impl {
public:
  janitor_impl(janitor_actor::pointer self, context_ptr context,
               removal_proposer tenant_group)
    : self_(self), context_(std::move(context)),
      tenant_group_(std::move(tenant_group)),
      state_(*context_->store, context_->limits.retention_interval_us,
             context_->now()),
      tallies_(*context_->store, context_->limits.tally_partitions_min) {}

  void step();
  void on_applied(const applied& batch);
  void wake() {
    armed_ = false;
    step();
  }
  void time_moved() {
    catching_up_ = true;
    step();
  }

  const group_context& context() const { return *context_; }
  actor_status inspect(bool detailed) const {
    actor_status out;
    out.active = !armed_;
    if (detailed)
      out.state.number("queuesWithRetention", state_.queues())
        .time("looksAgainAt", state_.next_step());
    return out;
  }

private:
  void schedule();
  void submit(domain::log_entry planned);

  janitor_actor::pointer self_;
  context_ptr context_;
  removal_proposer tenant_group_;
  janitor_state state_;
  tally_planner tallies_;
  bool armed_ = false;
  bool in_flight_ = false;   // its entry
  bool catching_up_ = false; // until nothing is due
};

void janitor_impl::schedule() {
  if (std::exchange(armed_, true))
    return;
  auto delay =
    std::max<domain::time_us>(state_.next_step() - context_->now(), 0);
  self_->delayed_send(self_, std::chrono::microseconds(delay),
                      queen::actors::wake{});
}

void janitor_impl::step() {
  if (in_flight_)
    return;
  auto now = context_->now();
  if (auto rotation = key_rotation(*context_))
    return submit(std::move(*rotation));
  state_.set_disk_full(context_->status->storage_full.load());
  auto effects = state_.step(now);
  if (context_->level() >= domain::job_state_level) {
    if (const auto slice = tallies_.step())
      effects.insert(effects.begin(), *slice);
    if (tallies_.has_work())
      state_.step_soon(now);
  }
  if (effects.empty()) {
    catching_up_ = false;
    return schedule();
  }
  domain::log_entry entry;
  entry.effects = std::move(effects);
  submit(std::move(entry));
}

void janitor_impl::submit(domain::log_entry planned) {
  in_flight_ = true;
  auto proposal = own_entry(*context_, std::move(planned.effects),
                            notifying(self_, own_sequence_base), planned.level);
  const auto& entry = proposal.entry;
  const bool removes =
    std::any_of(entry->effects.begin(), entry->effects.end(), [](auto& effect) {
      return std::holds_alternative<domain::erase_partitions>(effect);
    });
  if (removes)
    self_->send(tenant_group_, propose_removal{std::move(proposal)});
  else
    self_->send(context_->raft, std::move(proposal));
}

void janitor_impl::on_applied(const applied& batch) {
  for (auto& item : batch.items) {
    if (item.entry) {
      state_.applied(*item.entry, context_->now());
      tallies_.applied(*item.entry);
    }
    if (item.sequence != own_sequence_base)
      continue;
    in_flight_ = false;
    catching_up_ ? step() : schedule();
  }
}

} // namespace

janitor_actor::behavior_type janitor(janitor_actor::pointer self,
                                     context_ptr context,
                                     removal_proposer tenant_group) {
  auto impl = std::make_shared<janitor_impl>(self, std::move(context),
                                             std::move(tenant_group));
  self->send(self, wake{});
  enable_inspection(self, impl.get());
  if (auto clock = impl->context().env->manual())
    clock->on_advance(
      [actor = janitor_actor{self}] { caf::anon_send(actor, time_moved{}); });
  return {
    [impl](const applied& batch) { impl->on_applied(batch); },
    [impl](const wake&) { impl->wake(); },
    [impl](const time_moved&) { impl->time_moved(); },
  };
}

} // namespace queen::actors
